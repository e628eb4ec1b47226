"""Contains the checks that `incident-commander doctor` runs."""
