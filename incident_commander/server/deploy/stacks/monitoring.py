"""Defines the dashboard, the budget and the alarms that monitor the installation itself."""

from collections.abc import Mapping

import aws_cdk as cdk
from aws_cdk import aws_budgets as budgets
from aws_cdk import aws_cloudwatch as cloudwatch
from aws_cdk import aws_sns_subscriptions as subscriptions

from incident_commander.server.operating.cloudwatch.definitions import (
    MetricOrigin,
    build_cloudwatch_alarms,
    build_cloudwatch_dashboard,
    build_own_metric_sources,
)

from ..stages import COST_TAG, DeploymentStage
from .common import define_alarm_topic


def define_monitoring(stack: cdk.Stack, stage: DeploymentStage, of_stack: Mapping[str, MetricOrigin]) -> None:
    """Define the dashboard and the alarms. The alarms use their own SNS topic, because the server may be down."""
    sources = {**build_own_metric_sources(stage.name), **of_stack}
    body = stack.to_json_string(build_cloudwatch_dashboard(sources, stage.region))
    cloudwatch.CfnDashboard(stack, "Dashboard", dashboard_name=stage.prefix, dashboard_body=body)
    topic = define_alarm_topic(stack, "OwnAlarmTopic", stage)
    topic.add_subscription(subscriptions.EmailSubscription(stage.email))
    actions = {"AlarmActions": [topic.topic_arn], "OKActions": [topic.topic_arn]}
    for name, alarm in build_cloudwatch_alarms(sources).items():
        properties = {"AlarmName": f"{stage.prefix}-{name}", **alarm, **actions}
        cdk.CfnResource(stack, f"{name}Alarm", type="AWS::CloudWatch::Alarm", properties=properties)


def define_budget(stack: cdk.Stack, stage: DeploymentStage) -> None:
    """Define the budget for everything that has the stage's tag."""
    cfn = budgets.CfnBudget
    cfn(
        stack,
        "Budget",
        budget=cfn.BudgetDataProperty(
            budget_type="COST",
            time_unit="MONTHLY",
            budget_limit=cfn.SpendProperty(amount=stage.budget_usd, unit="USD"),
            cost_filters={"TagKeyValue": [f"user:{COST_TAG}${stage.name}"]},
        ),
        notifications_with_subscribers=[
            cfn.NotificationWithSubscribersProperty(
                notification=cfn.NotificationProperty(
                    notification_type=kind, comparison_operator="GREATER_THAN", threshold=100
                ),
                subscribers=[cfn.SubscriberProperty(subscription_type="EMAIL", address=stage.email)],
            )
            for kind in ("FORECASTED", "ACTUAL")
        ],
    )
