"""Defines the stored state of AWS accounts, and holds the SDK client that every use of an AWS service shares."""
