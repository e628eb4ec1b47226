"""Parses the webhooks of monitoring tools using sender files, which describe each tool's format.

The built-in files are in `senders/`.
"""
