"""Writes a call as CloudTrail records it."""

from wire import stamp

SOURCES = {
    "elbv2": "elasticloadbalancing",
    "cloudwatch": "monitoring",
    "apigatewayv2": "apigateway",
    "application-autoscaling": "autoscaling",
}
GLOBAL = ("iam", "route53", "cloudfront")
"""The services whose calls are recorded in us-east-1."""
VERSIONED = {
    "UpdateFunctionConfiguration": "20150331v2",
    "UpdateFunctionCode": "20150331v2",
    "AddPermission": "20150331v2",
    "RemovePermission": "20150331v2",
    "PutFunctionConcurrency": "20171031",
    "DeleteFunctionConcurrency": "20171031",
}
"""The names of Lambda's events end with a version of its API, which is 20150331 for the other operations."""
RESOURCE_TYPES = {
    "GroupId": "EC2::SecurityGroup",
    "RouteTableId": "EC2::RouteTable",
    "RoleName": "IAM::Role",
    "FunctionName": "Lambda::Function",
    "TableName": "DynamoDB::Table",
    "KeyId": "KMS::Key",
    "SecretId": "SecretsManager::Secret",
    "TargetGroupArn": "ElasticLoadBalancingV2::TargetGroup",
    "AlarmName": "CloudWatch::Alarm",
    "LoadBalancerArn": "ElasticLoadBalancingV2::LoadBalancer",
    "ListenerArn": "ElasticLoadBalancingV2::Listener",
    "RuleArn": "ElasticLoadBalancingV2::ListenerRule",
    "NatGatewayId": "EC2::NatGateway",
    "NetworkAclId": "EC2::NetworkAcl",
    "DBInstanceIdentifier": "RDS::DBInstance",
    "DBClusterIdentifier": "RDS::DBCluster",
    "DBParameterGroupName": "RDS::DBParameterGroup",
    "QueueUrl": "SQS::Queue",
    "PolicyArn": "IAM::Policy",
    "service": "ECS::Service",
    "repositoryName": "ECR::Repository",
    "restApiId": "ApiGateway::RestApi",
}
RENAMED = {"UserIdGroupPairs": "groups", "UUID": "uUID"}
WRAPPED = ("DeleteNatGateway", "CreateNatGateway", "ModifySecurityGroupRules")
"""The operations of EC2 whose parameters keep their capitals, inside a member such as `DeleteNatGatewayRequest`."""


def entry(account, at, who, service, operation, parameters, answer=None, error=None):
    """Return the time, the record and the resources of a call. `error` is the code and the message of a failed one."""
    record = {
        "eventVersion": "1.10",
        "eventID": account.identifier(),
        "eventTime": stamp(at)[:19] + "Z",
        "eventSource": f"{SOURCES.get(service, service)}.amazonaws.com",
        "eventName": operation + (VERSIONED.get(operation, "20150331") if service == "lambda" else ""),
        "awsRegion": "us-east-1" if service in GLOBAL else account.region,
        "userIdentity": {
            "type": "AssumedRole",
            "arn": f"arn:aws:sts::{account.account}:assumed-role/{account.name('operations')}/{who}",
            "accountId": account.account,
        },
        "requestParameters": {f"{operation}Request": parameters}
        if operation in WRAPPED
        else lowered(parameters, service),
        "responseElements": lowered(answer or None, service),
        "readOnly": False,
        "eventType": "AwsApiCall",
        "managementEvent": True,
        "recipientAccountId": account.account,
    }
    if "lastModified" in (record["responseElements"] or {}):
        record["responseElements"]["lastModified"] = stamp(at, "+0000")
    if error:
        record |= {"errorCode": error[0], "errorMessage": error[1]}
    resources = [(f"AWS::{kind}", parameters[key]) for key, kind in RESOURCE_TYPES.items() if key in parameters]
    if service == "kms" and not parameters.get("KeyId", "arn:").startswith("arn:"):
        resources.append(("AWS::KMS::Key", account.arn("kms", f"key/{parameters['KeyId']}")))
    return at, record, resources


def lowered(value, service):
    """The value with CloudTrail's spelling of its members, and without what CloudTrail hides."""
    if isinstance(value, list):
        items = [lowered(each, service) for each in value]
        return {"items": items} if service == "ec2" else items
    if not isinstance(value, dict):
        return value
    found = {}
    for name, each in value.items():
        if name == "Environment":
            found["environment"] = {}
        elif name == "Attributes" and isinstance(each, dict):  # the keys of a map are data, and keep their spelling
            found["attributes"] = each
        elif name not in ("ZipFile", "SecretString"):
            found[RENAMED.get(name, name[0].lower() + name[1:])] = lowered(each, service)
    return found
