"""Finds when and how far a metric left its normal range."""
