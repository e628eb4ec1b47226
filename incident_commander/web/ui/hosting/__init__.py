"""Serves the app at any address: behind a proxy, under a sub-path, or with its pages on another origin."""
