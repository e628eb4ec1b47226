"""Names what no copy of the database may contain."""

KEYS_FOR_ACTIONS_NAME = "saved/keys for actions"
"""The stored value with the keys that can change other systems. A backup may hold the key that decrypts it."""
