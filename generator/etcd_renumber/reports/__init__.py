"""Renders the reports of rehearsals, changes and fleets."""
