"""Pages people about incidents. It needs only the database, and imports nothing of the investigation."""
