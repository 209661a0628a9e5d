"""Turns the plan into the text of every file in the change folder."""
