"""Plugins of pytest, which `addopts` in pyproject.toml loads."""
