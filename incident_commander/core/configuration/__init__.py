"""Saves sections of the configuration in the database, and decides who may change them."""
