"""Defines the two tools: one reads any CloudWatch metric, and the other makes one of the listed calls."""

import asyncio
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Annotated, ClassVar

from pydantic import BaseModel, BeforeValidator, Field, JsonValue
from pydantic_core import from_json

from incident_commander.core.aws.lookups.calls import get_call_service, load_allowed_calls
from incident_commander.core.aws.lookups.ports import (
    AwsLookupsPort,
    CallBudget,
    LookupFailed,
    LookupRefused,
    MetricQuery,
)
from incident_commander.core.aws.lookups.requests import (
    find_allowed_call,
    find_allowed_service,
    validate_call_parameters,
)
from incident_commander.core.aws.lookups.results import READ_METRICS, LookupFindings, LookupRequest
from incident_commander.core.base import JsonObject
from incident_commander.core.telemetry import Window
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.sizing import MAX_TOOL_RESULT_BYTES
from incident_commander.llm.investigation.tools import Tool
from incident_commander.llm.prompts import load_request_text

from .lookups import Lookups, NotRecorded, Read
from .metric_findings import build_metric_findings
from .sections import build_refusal_section, build_result_section, describe_lookup_calls, describe_lookup_services

MAX_RANGE_MINUTES = 14 * 24 * 60
"""How far before the onset a metric can be read. CloudWatch keeps the values of single minutes for 15 days."""
MAX_RESULT_BYTES = 2 * MAX_TOOL_RESULT_BYTES
"""The size of a result that the model sees. It has room for about 20 events or 10 instances."""
_METRICS = "CloudWatch metrics"
_REFUSED = "This call was refused."

# Some models write an object as a text that holds JSON.
_FromText = BeforeValidator(lambda given: from_json(given or "{}") if isinstance(given, str) else given)
_Containing = Annotated[str, Field(max_length=200, description="search a long result; 'a b|c' matches a and b, or c")]
_Account = Annotated[str, Field(pattern=r"^(\d{12})?$", description="omit it for the alarm's account")]
_Region = Annotated[str, Field(pattern=r"^[a-z0-9-]{0,30}$", description="omit it for the alarm's region")]


class CloudWatchQuery(BaseModel):
    """List and read any CloudWatch metrics. Give only `dimensions` to compare all metrics of a resource, before and
    since the onset. Give only `namespace`, or nothing, to see what exists."""

    name: ClassVar[str] = "read_cloudwatch"
    namespace: str = Field(default="", max_length=255, description="such as AWS/EC2")
    metric: str = Field(default="", max_length=255)
    dimensions: Annotated[dict[str, str], _FromText] = Field(
        default={}, max_length=10, description='such as {"InstanceId": "i-0a1b"}; an empty value matches any'
    )
    statistic: str = Field(
        default="",
        pattern=r"^(Average|Sum|Minimum|Maximum|SampleCount|p\d\d(\.\d)?)?$",
        description="by default Average, or Sum for a count of events",
    )
    minutes: int = Field(default=0, ge=0, le=MAX_RANGE_MINUTES, description="start this long before the onset")
    containing: _Containing = ""
    account: _Account = ""
    region: _Region = ""


class AwsCall(BaseModel):
    """Read the present configuration and state of AWS resources with a Describe, List or Get call. Give only a service
    as `call` to list its allowed calls and parameters. Secrets and stored content are never returned."""

    name: ClassVar[str] = "call_aws"
    call: str = Field(default="", max_length=100, description="such as ec2:DescribeInstances")
    parameters: Annotated[dict[str, JsonValue], _FromText] = Field(default={}, description="as in AWS's API")
    containing: _Containing = ""
    account: _Account = ""
    region: _Region = ""


def create_aws_tools(lookups: Lookups, window: Window, onset: datetime) -> tuple[Tool, ...]:
    """Return the tools. Their arguments stay masked, because AWS logs them."""
    tools = _AwsTools(lookups, window, onset)
    call = Tool.of(AwsCall.name, AwsCall, tools.call, is_external=True)
    metrics = Tool.of(CloudWatchQuery.name, CloudWatchQuery, tools.metrics, is_external=True)
    return (
        replace(
            call,
            description=f"{call.description} The services are {', '.join(load_allowed_calls().services)}.",
            advice=load_request_text("look_in_aws"),
            summarise=_call_summary,
            max_result_bytes=MAX_RESULT_BYTES,
        ),
        replace(metrics, summarise=lambda _: f"Looked up {_METRICS} in AWS", max_result_bytes=MAX_RESULT_BYTES),
    )


def _call_summary(arguments: JsonObject) -> str:
    name = find_allowed_call(str(arguments.get("call")))
    if name is None:
        return "Asked which AWS calls are allowed"
    return f"Looked up {load_allowed_calls().calls[name].what} in AWS"


@dataclass(frozen=True, slots=True)
class _AwsTools:
    lookups: Lookups
    window: Window
    onset: datetime

    async def call(self, given: AwsCall) -> Section:
        name = find_allowed_call(given.call)
        if name is None:
            return _allowed_instead(given.call)
        try:
            parameters = validate_call_parameters(name, given.parameters)
        except LookupRefused as refusal:
            return build_refusal_section(
                f"{_REFUSED} {refusal}", describe_lookup_calls(get_call_service(name), only=name)
            )

        async def read(port: AwsLookupsPort, budget: CallBudget) -> LookupFindings:
            return await port.call(name, parameters, budget)

        request = LookupRequest(call=name, parameters=parameters, account=given.account, region=given.region)
        return await self._result(request, read, load_allowed_calls().calls[name].what, given.containing)

    async def metrics(self, given: CloudWatchQuery) -> Section:
        start = min(self.window.start, self.onset - timedelta(minutes=given.minutes))
        window = Window(start=start, end=self.window.end)
        query = MetricQuery(given.namespace, given.metric, given.dimensions, given.statistic, window)

        async def read(port: AwsLookupsPort, budget: CallBudget) -> LookupFindings:
            return await asyncio.to_thread(build_metric_findings, await port.metrics(query, budget), self.onset)

        parameters = given.model_dump(exclude_defaults=True, exclude={"containing", "account", "region"})
        request = LookupRequest(call=READ_METRICS, parameters=parameters, account=given.account, region=given.region)
        return await self._result(request, read, _METRICS, given.containing)

    async def _result(self, request: LookupRequest, read: Read, what: str, containing: str) -> Section:
        try:
            lookup = await self.lookups.look_up(request, read)
        except NotRecorded as error:
            return build_refusal_section(f"{error} The case has only these:", error.recorded)
        except LookupRefused as refusal:
            return build_refusal_section(f"{_REFUSED} {refusal}")
        except LookupFailed as error:
            return build_refusal_section(str(error))
        return build_result_section(lookup, what, containing)


def _allowed_instead(text: str) -> Section:
    """Return the calls of the service that a text begins with, or else all services."""
    service = find_allowed_service(text)
    if service is None:
        lines, reason = (
            describe_lookup_services(),
            "Only these services can be called. Give one as `call` to list its calls.",
        )
    else:
        lines, reason = describe_lookup_calls(service), f"Only these calls of {service} are allowed."
    asks_for_list = not text.strip() or (service is not None and not text.partition(":")[2])
    if not asks_for_list:
        reason = f"{_REFUSED} {reason}"
    return replace(build_refusal_section(reason, lines), name="allowed calls")
