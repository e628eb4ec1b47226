"""Gives a model access to read-only tools on the MCP servers that the operator has configured."""
