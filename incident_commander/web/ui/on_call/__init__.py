"""The page that shows who is on call."""
