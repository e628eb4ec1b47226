"""Summarises an incident's telemetry for people, with the readers that a model's tools use.

Start reading at `summarising.py`.
"""
