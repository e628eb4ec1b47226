"""Puts the ranked causes into the words that people read."""
