"""Writes, lints, reviews, signs and bundles change folders."""
