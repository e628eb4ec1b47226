"""Keeps the database usable: outages, the leader's lock, archives and dumps."""
