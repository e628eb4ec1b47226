"""The card that a notification opens: its content, and its HTML."""
