"""The built-in course, and sample steps, journals and mistakes."""
