"""Finds the defects in an AWS account. The checks return the same type as those of Kubernetes clusters."""
