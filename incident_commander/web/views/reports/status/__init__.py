"""The public status page. It shows only times, fixed wording, the status file's names and what people published."""
