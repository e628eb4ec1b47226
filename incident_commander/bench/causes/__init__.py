"""`bench causes`: scores the diagnosis on labelled incidents, and fits its weights."""
