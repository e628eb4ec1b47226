"""Defines what a language model may look up in an AWS account, and how the results are stored."""
