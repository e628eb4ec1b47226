"""Defines the stored results of a diagnosis, and what is learned from them."""
