"""Lambda's account limits, networks and resource policies."""

import json

from moto.awslambda.utils import get_backend
from moto.ec2.models import ec2_backends

from wire import Refused

from .registry import amend, front


@front("lambda", "GetAccountSettings")
def get_account_settings(account, asked, call):
    functions = list(get_backend(account.account, account.region).list_functions())
    reserved = sum(int(each.reserved_concurrency or 0) for each in functions)
    limit = account.concurrency_limit
    return {
        "AccountLimit": {"ConcurrentExecutions": limit, "UnreservedConcurrentExecutions": limit - reserved},
        "AccountUsage": {"FunctionCount": len(functions)},
    }


@amend("lambda", "GetPolicy")
def keep_statements_of_qualifier(account, asked, answer):
    """A function, each alias and each version have their own policy. Moto has one for all of them."""
    wanted = asked["FunctionName"].rpartition("function:")[2] + (
        f":{asked['Qualifier']}" if "Qualifier" in asked else ""
    )
    policy = json.loads(answer["Policy"])
    policy["Statement"] = [
        each
        for each in policy["Statement"]
        if each["Resource"].rpartition("function:")[2].removesuffix(":$LATEST") == wanted
    ]
    if not policy["Statement"]:
        raise Refused("ResourceNotFoundException", "The resource you requested does not exist.", 404)
    answer["Policy"] = json.dumps(policy)


@amend("lambda", "GetFunction", "GetFunctionConfiguration", "ListFunctions", "ListVersionsByFunction")
def correct_vpc(account, asked, answer):
    """Moto reports the same made-up VPC for every function."""
    for function in answer.get("Functions") or answer.get("Versions") or [answer.get("Configuration", answer)]:
        if subnets := function.get("VpcConfig", {}).get("SubnetIds"):
            function["VpcConfig"]["VpcId"] = ec2_backends[account.account][account.region].get_subnet(subnets[0]).vpc_id
