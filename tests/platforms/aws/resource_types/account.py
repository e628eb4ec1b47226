"""An account with made-up answers, which checks each request against AWS's models."""

from datetime import timedelta
from functools import cache

import botocore.session
from botocore.validate import ParamValidator

from incident_commander.core.base import get_utc_now
from incident_commander.core.telemetry import Window
from incident_commander.platforms.aws.telemetry.inventory import InventoryCache
from incident_commander.platforms.aws.telemetry.state.reader import AwsState

from ..telemetry.test_resource_types import Answers, NoChanges

SECRET = "key-0a1b2c3d"
"""A planted secret. It looks like an ID of AWS, so it would also be taken for a reference."""
_CHECKED_SERVICES = ("cloudfront", "ec2", "opensearch", "route53", "s3")


class Account(Answers):
    """An account whose global services answer like the others.

    Attributes:
        metrics: The values of the latest minutes, oldest first, keyed by the name of the metric.
    """

    def __init__(self, answers, metrics=None, region="eu-west-1"):
        super().__init__({"cloudwatch:GetMetricData": self._metric_data, **answers}, region)
        self.at_home = self
        self.metrics = metrics or {}
        self.inventory = InventoryCache(self, {})

    async def read(self, answer, service, operation, parameters, seconds=0):
        if service in _CHECKED_SERVICES:
            request = {name: value for name, value in parameters.items() if name != "PaginationConfig"}
            report = ParamValidator().validate(request, _model(service).operation_model(operation).input_shape)
            assert not report.has_errors(), report.generate_report()
        return await super().read(answer, service, operation, parameters)

    read_all = read

    async def state(self, *services):
        """Return the state of some services, or of the whole account."""
        window = Window(start=get_utc_now() - timedelta(hours=1), end=get_utc_now())
        states = await AwsState(self, self.inventory, NoChanges()).resources(services or None, window)
        self.gaps = [f"{gap.reason}; {gap.remedy}" for gap in getattr(states, "gaps", ())]
        return states[0]

    def _metric_data(self, request):
        results = []
        for query in request["MetricDataQueries"]:
            values = self.metrics.get(query["MetricStat"]["Metric"]["MetricName"], [])
            times = [request["EndTime"] - timedelta(minutes=age) for age in range(len(values), 0, -1)]
            results.append({"Id": query["Id"], "Timestamps": times, "Values": values})
        return {"MetricDataResults": results}


def tagged(service, *arns):
    mappings = [{"ResourceARN": arn, "Tags": [{"Key": "service", "Value": service}]} for arn in arns]
    return {"resourcegroupstaggingapi:GetResources": {"ResourceTagMappingList": mappings}}


def alarm_on(namespace, **dimensions):
    pairs = [{"Name": name, "Value": value} for name, value in dimensions.items()]
    return {"cloudwatch:DescribeAlarms": {"MetricAlarms": [{"Namespace": namespace, "Dimensions": pairs}]}}


def function_with(**variables):
    """The function `cart`, with some environment variables."""
    function = {"FunctionName": "cart", "Environment": {"Variables": variables}}
    return {"lambda:ListFunctions": {"Functions": [function]}, "lambda:GetFunctionConfiguration": function}


def problems_of(resource):
    return [problem.what for problem in resource.problems]


def edits_of(resource):
    return [edit.text for edit in resource.earlier]


def minutes_ago(at):
    return (get_utc_now() - at) // timedelta(minutes=1)


def shows_secret(state):
    return any(SECRET in resource.model_dump_json() for resource in state.resources)


@cache
def _model(service):
    return botocore.session.get_session().get_service_model(service)
