"""Prices, budgets and usage records of AI calls."""
