"""The Insights page, which shows a team lead what to improve."""
