"""Routes to add and remove overrides of on-call schedules."""

from typing import Annotated

from fastapi import APIRouter, Path, Request

from incident_commander.oncall.duty.overrides import (
    BadOverride,
    OverrideAsked,
    OverrideChanged,
    Overrides,
    UnknownOverride,
)

from ..alerts.body import build_model_body_schema, read_as
from ..operators import GUARDED, Acting
from ..problems import Problem, Refused


def build_overrides_router(overrides: Overrides) -> APIRouter:
    """Create the routes `POST /api/on-call/overrides` and `DELETE /api/on-call/overrides/{override_id}`."""
    router = APIRouter(tags=["on call"], responses=GUARDED)

    @router.post(
        "/api/on-call/overrides",
        summary="Put a person on call for some time",
        openapi_extra=build_model_body_schema(OverrideAsked),
    )
    async def add_override(request: Request, operator: Acting) -> OverrideChanged:
        try:
            return await overrides.add(operator.name, await read_as(OverrideAsked, request))
        except BadOverride as error:
            raise Refused(422, error.field, error.value, error.problem, error.remedy) from error

    @router.delete(
        "/api/on-call/overrides/{override_id}",
        summary="Remove an override",
        responses={404: {"model": Problem, "description": "There is no such override, or it has ended."}},
    )
    async def remove_override(override_id: Annotated[str, Path(max_length=64)], operator: Acting) -> OverrideChanged:
        try:
            return await overrides.remove(operator.name, override_id)
        except UnknownOverride as error:
            raise Refused(404, "override_id", override_id, str(error), "GET /api/on-call lists them") from error

    return router
