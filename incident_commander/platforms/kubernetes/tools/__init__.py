"""Gives a model a tool with which it reads the objects of Kubernetes clusters."""
