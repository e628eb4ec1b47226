"""Serves people and programs: the pages, the HTTP API, and the data that both show."""
