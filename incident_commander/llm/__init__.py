"""Calls language models and AI services, gives a model tools to investigate with, and records each call's cost."""
