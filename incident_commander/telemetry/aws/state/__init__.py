"""Reads the state of AWS resources. `kinds.toml` describes each type of resource, and the code is the same for all."""
