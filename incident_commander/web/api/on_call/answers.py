"""Serialises large answers outside the event loop."""

from fastapi import Response

from incident_commander.core.base import Value
from incident_commander.oncall.duty.threads import compute_in_thread


async def build_json_response(value: Value, *, for_viewer: bool = False) -> Response:
    """Return a value as a JSON response."""
    return Response(
        await compute_in_thread(value.model_dump_json, for_viewer=for_viewer), media_type="application/json"
    )
