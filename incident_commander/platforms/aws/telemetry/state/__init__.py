"""Reads the state of AWS resources. `resource_types/` describes each type, and this code is the same for all."""
