"""Parts of `incident-commander doctor`."""
