"""Defines the stored records of what a language model was asked, concluded and cost."""
