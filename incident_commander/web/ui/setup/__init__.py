"""The Setup page: a checklist with a status and a test for each step."""
