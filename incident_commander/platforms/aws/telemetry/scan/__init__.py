"""Scans an AWS account for risks: resources that are running out, and defects that no alert has reported."""
