"""Lists the IAM permissions that are needed to read an account. All of them are read-only."""

from ...domain.permission import Statement
from .place import iam_action
from .state.kinds import kinds

_OF_RESOURCES = {iam_action(read.call) for kind in kinds().values() for read in (*kind.listing, *kind.reads)}
_OF_TELEMETRY = {
    "cloudformation:DescribeStackResources",
    "cloudformation:DescribeStacks",
    "cloudtrail:LookupEvents",
    "cloudwatch:DescribeAlarmHistory",
    "cloudwatch:DescribeAlarms",
    "cloudwatch:DescribeAnomalyDetectors",
    "cloudwatch:GetMetricData",
    "cloudwatch:ListMetrics",
    "codedeploy:BatchGetDeployments",
    "codedeploy:ListDeployments",
    "health:DescribeEventDetails",
    "health:DescribeEvents",
    "logs:DescribeLogGroups",
    "logs:FilterLogEvents",
    "logs:GetQueryResults",
    "logs:StartQuery",
    "logs:StopQuery",
    "pi:GetResourceMetrics",
    "tag:GetResources",
    "xray:BatchGetTraces",
    "xray:GetServiceGraph",
    "xray:GetTraceSummaries",
}
IMPLIED = frozenset({"wafv2:GetWebACL"})
"""The actions that AWS checks for a call with another name, here `wafv2:GetWebACLForResource`."""

READING_APIS = Statement(
    sid="ReadApis",
    actions=("apigateway:GET",),
    resources=tuple(
        f"arn:*:apigateway:*::/{path}" for path in ("restapis", "restapis/*", "apis", "apis/*", "usageplans")
    ),
)
"""The policy statement for API Gateway. Its only read action would also return API keys, so it lists the paths."""
READING = Statement(
    sid="ReadTelemetry", actions=tuple(sorted((_OF_RESOURCES | _OF_TELEMETRY | IMPLIED) - {*READING_APIS.actions}))
)
"""The policy statement for everything else. It covers all resources, because they are not known in advance."""
