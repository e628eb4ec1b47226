"""Talks to Kubernetes: the clusters file, credentials, requests, and the objects that are read.

Only `credentials.py` and `transport.py` import the official client, and they are imported at the first request.
"""
