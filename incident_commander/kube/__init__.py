"""Talks to Kubernetes: the clusters file, credentials, requests, and the objects that are read.

`credentials.py` and `transport.py` import the official client, so they are imported at the first request.
"""
