"""Lays out and prints the output of commands."""
