"""Measures what a server costs: its start, its idle memory and CPU, and its memory after many incidents."""
