"""Makes, stores and extends the summaries of telemetry that the Investigate tab shows."""
