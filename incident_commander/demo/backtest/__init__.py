"""Simulates a history of incidents, so that a backtest can be tried without real data."""
