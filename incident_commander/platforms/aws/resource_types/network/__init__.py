"""Defines the types of resources that carry or filter traffic."""
