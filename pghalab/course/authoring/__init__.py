"""Tools for authors: create a course, prove it, and record its outputs."""
