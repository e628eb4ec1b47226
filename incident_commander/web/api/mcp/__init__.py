"""The Model Context Protocol server. Only `route` is imported at startup, because the `mcp` package is slow to load."""
