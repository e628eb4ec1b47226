"""Answers the read-only requests with which a model looks at files, folders and processes."""
