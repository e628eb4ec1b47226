"""Exports the whole configuration as one TOML file, and applies such a file in one transaction."""
