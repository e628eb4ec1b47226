"""The Model Context Protocol server. Only `route` is imported at the start, since the `mcp` package loads slowly."""
