"""What the endpoints of Opsgenie's API do: https://docs.opsgenie.com/docs/alert-api and /docs/heartbeat-api."""
