"""Masks secrets and personal data, and hides the log lines that a reader may not see."""
