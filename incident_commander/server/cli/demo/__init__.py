"""Holds the commands that run, record and replay practice incidents."""
