"""Judges whether a deployment, commit or setting caused an incident."""
