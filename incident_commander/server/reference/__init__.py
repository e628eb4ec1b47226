"""Generates the pages of `docs/reference/` from the code; `scripts/docs --generate` writes them."""
