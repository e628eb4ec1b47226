"""The picture of a recording's reasoning, from the alert to the result of the fix."""
