"""Converts the templates and regular expressions of Grafana OnCall's routes, without ever running them."""
