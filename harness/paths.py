"""Paths in the checkout."""

from pathlib import Path

ROOT = Path(__file__).parent.parent
EXAMPLE = ROOT / "examples" / "three-masters"
TEMPLATES = ROOT / "templates"
