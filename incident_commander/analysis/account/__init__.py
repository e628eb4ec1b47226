"""Finds the defects in an AWS account. The checks return the same findings as those of Kubernetes clusters."""
