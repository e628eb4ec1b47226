"""Posts approval requests and escalated incidents to Slack and reads the buttons that people press."""
