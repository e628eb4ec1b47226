"""Steps that wait or take turns."""
