"""Provides access to Kubernetes: reads the clusters file, loads credentials and sends requests.

`credentials.py` and `transport.py` import the official client, so they are not imported until the first request.
"""
