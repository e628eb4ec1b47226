"""The state of resources, where moto has none or differs from AWS."""

from .registry import amend, front


@front("resourcegroupstaggingapi", "GetResources")
def get_resources(account, asked, call):
    found = [
        {"ResourceARN": arn, "Tags": [{"Key": key, "Value": value} for key, value in tags.items()]}
        for arn, tags in account.tagged.items()
        if tags and arn in asked.get("ResourceARNList", [arn])
        if all(
            each["Key"] in tags and tags[each["Key"]] in (each.get("Values") or tags.values())
            for each in asked.get("TagFilters", ())
        )
        if any(
            arn.split(":")[2] == kind.partition(":")[0]
            for kind in asked.get("ResourceTypeFilters", [arn.split(":")[2]])
        )
    ]
    return {"ResourceTagMappingList": found}


@amend("sqs", "GetQueueAttributes")
def count_messages(account, asked, answer):
    times = {"CreatedTimestamp": str(account.long_ago), "LastModifiedTimestamp": str(account.long_ago)}
    known = times | account.queue_attributes(asked["QueueUrl"])
    answer["Attributes"] = {name: known.get(name, value) for name, value in answer.get("Attributes", {}).items()}


@front("rds", "DescribeDBParameters")
def describe_default_parameters(account, asked, call):
    """Every account has the default parameter groups, which moto lacks."""
    group = asked["DBParameterGroupName"]
    if not group.startswith("default."):
        return None
    formula = (
        "LEAST({DBInstanceClassMemory/9531392},5000)" if "postgres" in group else "{DBInstanceClassMemory/12582880}"
    )
    limit = {"ParameterName": "max_connections", "ParameterValue": formula, "Source": "system"}
    return {"Parameters": [limit] if asked.get("Source", "system") == "system" else []}
