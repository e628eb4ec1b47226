"""Defines the AWS resource types and their operations, with one module per family of services."""
