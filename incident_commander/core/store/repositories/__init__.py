"""Holds the queries, with one repository for each kind of stored data."""
