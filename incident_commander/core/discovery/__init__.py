"""Recognises services by their names, addresses and software, and builds a topology from what was recognised."""
