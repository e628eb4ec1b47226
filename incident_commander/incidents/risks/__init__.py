"""Scans the connected sources for risks, follows each risk until it is scored, and notifies the teams."""
