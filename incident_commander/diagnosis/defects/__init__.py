"""Defines the defects that the checks of Kubernetes clusters and AWS accounts find."""
