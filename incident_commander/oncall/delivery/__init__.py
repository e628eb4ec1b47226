"""Sends the messages in the outbox, and retries those that fail."""
