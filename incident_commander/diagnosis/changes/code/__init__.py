"""Reads the diff of a commit for changes of code that can cause a fault."""
