"""Reads, diagnoses and fixes the services on Linux hosts, through the host probe."""
