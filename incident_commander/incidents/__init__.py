"""Responds to incidents in ten stages, handles people's input, and computes impact, risks and backtests."""
