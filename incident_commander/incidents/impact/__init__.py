"""Computes the business value of the incident response from the ledger. Each figure records where it comes from."""
