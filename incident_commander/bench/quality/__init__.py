"""Measures how often diagnoses, forecasts and votes are right."""
