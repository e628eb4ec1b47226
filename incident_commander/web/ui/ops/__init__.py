"""/ops: the live console for the engineer on call."""
