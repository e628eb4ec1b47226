"""Defines the types of resources that store data."""
