"""False alarms. Another one is in `faults_open.py`."""

from shop import code, fault

FAULTS = []


@fault(FAULTS)
def old_misconfigurations(shop):
    """Nothing is wrong. The account has five defects that are weeks old and harm nobody, and someone lowered the
    threshold of the latency alarm.
    """
    for leave in (disabled_mapping, stopped_function, unreachable_cache, black_hole, disabled_key):
        leave(shop)
    shop.lower_threshold(shop.onset + 180, "web-latency", 0.2)


def disabled_mapping(shop):
    shop.client("sqs").create_queue(QueueName=shop.name("image-uploads"))
    queue = shop.tag(shop.arn("sqs", shop.name("image-uploads")), "image-uploads")
    mapping = shop.client("lambda").create_event_source_mapping(
        FunctionName=shop.name("thumbnails"), EventSourceArn=queue
    )
    shop.change(shop.long_ago, "jonas", "lambda", "UpdateEventSourceMapping", UUID=mapping["UUID"], Enabled=False)


def stopped_function(shop):
    name, role = shop.name("legacy-export"), shop.role("legacy-export", "lambda", ["dynamodb:Scan"], shop.table)
    function = shop.client("lambda").create_function(
        FunctionName=name,
        Runtime="python3.13",
        Handler="handler.handle",
        Role=role,
        Code={"ZipFile": code(name)},
        Environment={"Variables": {"TABLE_NAME": shop.name("carts")}},
    )
    shop.tag(function["FunctionArn"], "legacy-export")
    shop.change(
        shop.days_ago(18), "mira", "lambda", "PutFunctionConcurrency", FunctionName=name, ReservedConcurrentExecutions=0
    )


def unreachable_cache(shop):
    """Every revision of reports has named the cache, whose security group admits only web."""
    reports = shop.services["reports"]
    reports.variables = reports.variables | {"REDIS_URL": shop.services["web"].variables["REDIS_URL"]}
    variables = {"environment": [{"name": name, "value": value} for name, value in reports.variables.items()]}
    shop.fields["name", "reports"] = variables
    for _, record, _ in shop.trail:
        if record["requestParameters"].get("family") == reports.name:
            for definition in (record["requestParameters"], record["responseElements"]["taskDefinition"]):
                definition["containerDefinitions"][0] |= variables


def black_hole(shop):
    ec2 = shop.client("ec2")
    address = ec2.allocate_address(Domain="vpc")["AllocationId"]
    gateway = ec2.create_nat_gateway(SubnetId=shop.public[1], AllocationId=address)["NatGateway"]["NatGatewayId"]
    table = shop.route_tables["unused"] = ec2.create_route_table(VpcId=shop.vpc)["RouteTable"]["RouteTableId"]
    ec2.create_route(RouteTableId=table, DestinationCidrBlock="0.0.0.0/0", NatGatewayId=gateway)
    shop.change(shop.days_ago(17), "terraform", "ec2", "DeleteNatGateway", NatGatewayId=gateway)


def disabled_key(shop):
    key = shop.client("kms").create_key(Description="shop-prod exports")["KeyMetadata"]["KeyId"]
    shop.change(shop.days_ago(15), "mira", "kms", "DisableKey", KeyId=key)
