"""Reads text and TOML files in the encodings that editors and shells produce, and writes TOML and private files."""
