"""The route that pages a recipient as a test."""

from pydantic import BaseModel, ConfigDict, Field

from incident_commander.oncall.pager_testing import Tested, UnknownRecipient
from incident_commander.oncall.service import Notifications

from .alerts.body import JsonBodyRouter
from .operators import GUARDED, Acting
from .problems import Problem, Refused


class TrialAsked(BaseModel):
    """A request to send a test page to a recipient."""

    model_config = ConfigDict(extra="forbid", strict=True)

    name: str = Field(max_length=200, description="A person, a channel or a schedule of the routes file.")


class Trial(BaseModel):
    """The result of a test page on each channel.

    `delivered` is true if every channel accepted the page, and Twilio reported the delivery of each text and call.
    """

    delivered: bool
    channels: tuple[Tested, ...]


def build_notify_router(notifications: Notifications) -> JsonBodyRouter:
    """Create the route `POST /api/notify/test`."""
    router = JsonBodyRouter(tags=["on call"])

    @router.post(
        "/api/notify/test",
        responses=GUARDED
        | {429: {"model": Problem, "description": "Too many test pages were sent, or too many tokens were wrong."}},
        summary="Send a real test page, and report what became of it on each channel",
    )
    async def test_page(asked: TrialAsked, operator: Acting) -> Trial:
        try:
            results = await notifications.send_test(asked.name, operator.name)
        except UnknownRecipient as error:
            raise Refused(422, "name", asked.name, str(error), "send a name from the routes file") from error
        is_delivered = not any(result.failure or result.report == "missing" for result in results)
        return Trial(delivered=is_delivered, channels=results)

    return router
