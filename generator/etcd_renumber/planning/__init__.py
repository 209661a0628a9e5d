"""Turns a validated cluster into the plan: its steps, its new manifests and change.json."""
