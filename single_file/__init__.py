"""Builds the executable that needs neither Python nor a network. See docs/guides/install.md."""
