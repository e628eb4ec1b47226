"""Defines the stored types of fixes: plans, ballots, approvals and executions."""
