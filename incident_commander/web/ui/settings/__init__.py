"""Settings: what the agents may fix, the details behind the dashboard's cards, and the installation's health."""
