"""Tracks the prices, budgets and usage of AI calls."""
