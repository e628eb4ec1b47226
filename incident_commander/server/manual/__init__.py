"""Builds the manual from `docs/` as a searchable site, which is served at `/manual/`."""
