"""Reads, diagnoses and fixes the workloads of Kubernetes clusters."""
