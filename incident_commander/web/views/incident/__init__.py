"""Turns the ledger of one incident into the rows that pages and reports show."""
