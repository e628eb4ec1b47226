"""Defines the tools with which a model looks into the AWS accounts of an incident for itself."""
