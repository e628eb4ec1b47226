"""/transparency, the page for engineers: recorded responses with the evidence behind every statement."""
