"""What the lifecycle needs to run: the workflow engine, and the logs, metrics and spans of its stages."""
