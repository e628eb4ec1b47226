"""Implements the operations of Opsgenie's API. See https://docs.opsgenie.com/docs/alert-api and /docs/heartbeat-api."""
