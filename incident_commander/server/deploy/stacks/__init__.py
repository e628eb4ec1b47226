"""Defines the CDK app, with one stack for persistent resources (`data`) and one for replaceable ones (`app`)."""
