"""The full-text search of incidents. Words are split here, not by the database, so that both kinds find the same."""
