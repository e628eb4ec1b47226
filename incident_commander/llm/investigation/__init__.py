"""Lets a language model investigate an incident with read-only tools, and checks what it cites."""
