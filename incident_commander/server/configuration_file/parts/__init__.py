"""Reads, validates and writes each table of the configuration file."""
