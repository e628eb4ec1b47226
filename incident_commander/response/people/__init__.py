"""What people do with incidents: notes and corrections, hints, silences, and orders to run an action."""
