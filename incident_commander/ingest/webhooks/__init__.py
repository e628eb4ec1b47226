"""Reads the webhooks of monitoring tools as sender files describe them. The built-in files are in `senders/`."""
