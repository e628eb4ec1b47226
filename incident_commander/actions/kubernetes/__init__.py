"""Runs actions on Kubernetes: one operation for each action, the executor, and the roles that they need."""
