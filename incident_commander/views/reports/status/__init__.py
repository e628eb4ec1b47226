"""The public status page. Nothing reaches it but the names in the status file, times, and fixed sentences."""
