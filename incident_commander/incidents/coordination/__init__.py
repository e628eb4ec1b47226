"""How several people run an incident together: updates, mentions, roles, the call and follow-ups."""
