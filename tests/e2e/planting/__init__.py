"""Fills an installation through everything that takes text, for test_visitor.py."""
