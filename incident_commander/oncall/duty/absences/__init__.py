"""Lets a person say that they are away, and lets colleagues cover their shifts."""
