"""Runs actions on Kubernetes. Contains the operations, the executor and the required RBAC roles."""
