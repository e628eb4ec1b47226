"""Posts approval requests and escalated incidents to Slack, and reads button presses and questions."""
