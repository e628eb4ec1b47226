"""Defines the immutable types that all packages share. The types do no I/O and import no other package."""
