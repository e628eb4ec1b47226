"""Reads text and TOML files as editors, shells and Windows save them."""
