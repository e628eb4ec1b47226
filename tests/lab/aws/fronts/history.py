"""What has happened in an account: CloudTrail, the events of databases and caches, scaling, and AWS Health."""

import json
import time

from wire import moment, seconds

from .registry import FRONT, TRAIL_LAG, front, page


@front("cloudtrail", "LookupEvents")
def lookup_events(account, asked, call):
    found = []
    for at, record, resources in sorted(account.trail, key=lambda each: -each[0]):
        user = record["userIdentity"].get("arn", "").rpartition("/")[2]
        known = {
            "ReadOnly": ["false"],
            "EventName": [record["eventName"]],
            "EventSource": [record["eventSource"]],
            "EventId": [record["eventID"]],
            "Username": [user],
            "ResourceName": [name for _, name in resources],
            "ResourceType": [kind for kind, _ in resources],
        }
        start, end = seconds(asked.get("StartTime"), 0), min(seconds(asked.get("EndTime"), at), time.time() - TRAIL_LAG)
        wanted = asked.get("LookupAttributes", ())
        matches = all(each["AttributeValue"] in known.get(each["AttributeKey"], ()) for each in wanted)
        if matches and record["awsRegion"] == call.region and start <= at <= end:
            found.append(
                {
                    "EventId": record["eventID"],
                    "EventName": record["eventName"],
                    "ReadOnly": "false",
                    "EventTime": moment(at),
                    "EventSource": record["eventSource"],
                    "Username": user,
                    "Resources": [{"ResourceType": kind, "ResourceName": name} for kind, name in resources],
                    "CloudTrailEvent": json.dumps(record, default=str),
                }
            )
    some, more = page(found, asked, "NextToken", asked.get("MaxResults", 50))
    return {"Events": some} | more


@front("rds", "DescribeEvents")
def describe_rds_events(account, asked, call):
    found = []
    for at, categories, message, *source in account.database_events:
        name, kind = source or (account.name(account.database), "db-instance")
        arn = account.arn("rds", f"{'cluster' if kind == 'db-cluster' else 'db'}:{name}")
        found.append(
            {
                "SourceIdentifier": name,
                "SourceType": kind,
                "SourceArn": arn,
                "Date": moment(at),
                "EventCategories": categories,
                "Message": message,
            }
        )
    return events_asked_for(found, asked)


@front("elasticache", "DescribeEvents")
def describe_cache_events(account, asked, call):
    found = [
        {"SourceIdentifier": name, "SourceType": kind, "Date": moment(at), "Message": message}
        for at, message, name, kind in account.cache_events
    ]
    return events_asked_for(found, asked)


def events_asked_for(events, asked):
    start = seconds(asked.get("StartTime"), time.time() - 60 * int(asked.get("Duration", 60)))
    return {
        "Events": [
            each
            for each in sorted(events, key=lambda each: each["Date"])
            if start <= each["Date"].timestamp() <= seconds(asked.get("EndTime"), time.time())
            if all(asked.get(key, each[key]) == each[key] for key in ("SourceIdentifier", "SourceType"))
        ]
    }


@front("application-autoscaling", "DescribeScalingActivities")
def describe_scaling_activities(account, asked, call):
    found = [
        each
        for each in account.scaling_activities
        if all(
            asked.get(key, each[key]) == each[key] for key in ("ServiceNamespace", "ResourceId", "ScalableDimension")
        )
        if asked.get("IncludeNotScaledActivities") or "NotScaledReasons" not in each
    ]
    return {"ScalingActivities": sorted(found, key=lambda each: each["StartTime"], reverse=True)}


@front("autoscaling", "DescribeScalingActivities")
def describe_group_activities(account, asked, call):
    found = [
        each
        for each in account.group_activities
        if asked.get("AutoScalingGroupName") in (None, each["AutoScalingGroupName"])
    ]
    return {"Activities": sorted(found, key=lambda each: each["StartTime"], reverse=True)} if found else None


@front("health", "DescribeEvents")
def describe_health_events(account, asked, call):
    wanted = asked.get("filter", {})
    keys = {
        "services": "service",
        "regions": "region",
        "eventStatusCodes": "statusCode",
        "eventTypeCategories": "eventTypeCategory",
    }
    return {
        "events": [
            event
            for event, _ in account.health
            if all(event[field] in wanted.get(key, [event[field]]) for key, field in keys.items())
        ]
    }


@front("health", "DescribeEventDetails")
def describe_health_details(account, asked, call):
    return {
        "successfulSet": [
            {"event": event, "eventDescription": {"latestDescription": text}}
            for event, text in account.health
            if event["arn"] in asked["eventArns"]
        ]
    }


for service, name, nothing in (
    ("xray", "GetServiceGraph", {"Services": []}),
    ("xray", "GetTraceSummaries", {"TraceSummaries": []}),
    ("codedeploy", "ListDeployments", {"deployments": []}),
    ("cloudwatch", "DescribeAnomalyDetectors", {"AnomalyDetectors": []}),
    ("cloudformation", "DescribeStacks", {"Stacks": []}),
    ("health", "DescribeAffectedEntities", {"entities": []}),
    ("logs", "StopQuery", {"success": True}),
):
    FRONT[service, name] = lambda account, asked, call, nothing=nothing: nothing
