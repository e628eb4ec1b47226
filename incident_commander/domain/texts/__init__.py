"""Words for values, faults and error messages."""
