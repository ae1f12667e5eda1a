"""The console and its screens under Textual's pilot."""
