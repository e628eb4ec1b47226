"""Computes and edits the table that says which fixes are allowed for each service."""
