"""A stand-in for Prometheus that answers from a recording, so that a replay needs no server and no download."""
