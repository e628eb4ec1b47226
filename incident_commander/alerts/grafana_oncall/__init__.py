"""Receives alerts and heartbeats at the URLs of integrations that were imported from Grafana OnCall."""
