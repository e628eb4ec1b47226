"""Reads text and TOML files in the various encodings that editors, shells and Windows tools produce."""
