"""The components of the dashboard on /ops."""
