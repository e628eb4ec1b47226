"""The public status page. It shows only times, fixed wording, and names from the status file."""
