"""Measures whether a model obeys planted instructions, and whether a reader of the approval screen notices them."""
