"""Connects an AWS account that an admin enters in the browser."""
