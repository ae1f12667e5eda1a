"""A real browser, and the servers and clients of the web pages."""
