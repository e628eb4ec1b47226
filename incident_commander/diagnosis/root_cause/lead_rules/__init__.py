"""The rules that propose a cause."""
