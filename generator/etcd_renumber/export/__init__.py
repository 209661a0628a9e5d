"""Exports change folders for other automation tools."""
