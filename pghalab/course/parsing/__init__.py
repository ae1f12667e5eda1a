"""Find a course, read its lesson files, and check them."""
