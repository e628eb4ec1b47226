"""Reads, diagnoses and fixes the resources of AWS accounts."""
