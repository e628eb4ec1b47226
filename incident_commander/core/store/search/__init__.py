"""Full-text search of incidents. Words are split in Python, so that SQLite and PostgreSQL give the same results."""
