"""Backtests replay past alerts without running any action, and compare the result with what people did."""
