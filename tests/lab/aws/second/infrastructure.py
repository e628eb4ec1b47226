"""Creates the carrier's resources. CloudTrail still has the calls that created most of them."""

import json

from account import code
from ecs_service import Service
from fronts.caches import endpoint

SMS_PROVIDER, ADDRESS_CHECKER = "api.textrelay.example", "verify.addresscheck.example"


def make(account):
    for part in (network, databases, cache, table, queues, balancers, instances, containers, functions, gateway):
        part(account)
    for short, kind in account.kinds.items():
        if kind in ("api", "worker") or short in ("core-pg", "billing-mysql"):
            account.client("logs").create_log_group(logGroupName=account.log_group(short))


def create(account, service, operation, **parameters):
    return account.change(account.long_ago, "atlantis", service, operation, **parameters)


def allow(account, short, *statements):
    """Replace a role's policy. Each statement is a list of actions and their resources."""
    document = {
        "Version": "2012-10-17",
        "Statement": [{"Effect": "Allow", "Action": actions, "Resource": on} for actions, on in statements],
    }
    account.client("iam").put_role_policy(
        RoleName=account.name(f"{short}-role"), PolicyName="application", PolicyDocument=json.dumps(document)
    )


def network(account):
    rules = (
        ("public-lb", "booking-svc", 8080),
        ("public-lb", "tracking-svc", 9000),
        ("booking-svc", "internal-lb", 80),
        ("internal-lb", "rating-engine", 8080),
        ("booking-svc", "core-pg", 5432),
        ("manifest-export", "core-pg", 5432),
        ("tracking-svc", "geo-redis", 6379),
        ("invoice-api", "billing-mysql", 3306),
    )
    named = {short for rule in rules for short in rule[:2]}
    account.make_vpc(groups=(*sorted(named), "label-worker", "notifier", "endpoints", "vpn"))
    ec2 = account.client("ec2")
    for rule in rules:
        ec2.authorize_security_group_ingress(**account.rule(*rule))
    for short, source in (("public-lb", "0.0.0.0/0"), ("endpoints", "10.0.0.0/16")):
        ec2.authorize_security_group_ingress(
            GroupId=account.groups[short], IpProtocol="tcp", FromPort=443, ToPort=443, CidrIp=source
        )
    for service in ("ecr.api", "ecr.dkr", "logs", "sqs", "secretsmanager", "s3", "dynamodb"):
        where = {"SubnetIds": account.private, "SecurityGroupIds": [account.groups["endpoints"]]}
        is_gateway = service in ("s3", "dynamodb")
        ec2.create_vpc_endpoint(
            VpcId=account.vpc,
            ServiceName=f"com.amazonaws.{account.region}.{service}",
            VpcEndpointType="Gateway" if is_gateway else "Interface",
            **({"RouteTableIds": [account.route_tables["private"]]} if is_gateway else where),
        )
    account.secrets = {
        short: account.tag(
            account.client("secretsmanager").create_secret(Name=f"prd/{path}", SecretString="made-up")["ARN"], short
        )
        for short, path in (
            ("booking-svc", "core-pg/booking"),
            ("label-worker", "carriers/linehaul-token"),
            ("notifier", "textrelay/api-key"),
            ("invoice-api", "billing-mysql/invoices"),
        )
    }


def databases(account):
    rds, name = account.client("rds"), account.name
    rds.create_db_subnet_group(
        DBSubnetGroupName=name("data"), DBSubnetGroupDescription="private", SubnetIds=account.private
    )
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=name("core-pg16"), DBParameterGroupFamily="aurora-postgresql16", Description="core"
    )
    for parameter, value in list(account.parameters.items()):
        account.set_parameter(account.long_ago, "atlantis", parameter, value)
    common = {"MasterUsername": "root", "MasterUserPassword": "made-up-password", "DBSubnetGroupName": name("data")}
    cluster = rds.create_db_cluster(
        DBClusterIdentifier=name("core-pg"),
        Engine="aurora-postgresql",
        EngineVersion="16.4",
        Port=5432,
        DatabaseName="core",
        DBClusterParameterGroupName=name("core-pg16"),
        VpcSecurityGroupIds=[account.groups["core-pg"]],
        EnableCloudwatchLogsExports=["postgresql"],
        **common,
    )["DBCluster"]
    account.writer_host, account.reader_host = cluster["Endpoint"], cluster["ReaderEndpoint"]
    account.tag(cluster["DBClusterArn"], "core-pg")
    for number, zone in ((1, "a"), (2, "b")):
        member = rds.create_db_instance(
            DBInstanceIdentifier=f"{name('core-pg')}-{number}",
            DBClusterIdentifier=name("core-pg"),
            Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.xlarge",
            AvailabilityZone=account.region + zone,
        )["DBInstance"]
        account.tag(member["DBInstanceArn"], "core-pg")
    account.set_writer(1)
    billing = rds.create_db_instance(
        DBInstanceIdentifier=name("billing-mysql"),
        Engine="mysql",
        EngineVersion="8.0.39",
        DBInstanceClass="db.m6g.large",
        AllocatedStorage=200,
        StorageType="gp3",
        Port=3306,
        VpcSecurityGroupIds=[account.groups["billing-mysql"]],
        EnableCloudwatchLogsExports=["error"],
        **common,
    )["DBInstance"]
    account.billing_host = billing["Endpoint"]["Address"]
    account.tag(billing["DBInstanceArn"], "billing-mysql")


def cache(account):
    client, name = account.client("elasticache"), account.name("geo-redis")
    common = {
        "ReplicationGroupId": name,
        "Engine": "redis",
        "CacheNodeType": "cache.r7g.large",
        "SecurityGroupIds": [account.groups["geo-redis"]],
        "Port": 6379,
    }
    group = client.create_replication_group(
        ReplicationGroupDescription="positions of vans",
        NumCacheClusters=2,
        PreferredCacheClusterAZs=[account.region + zone for zone in "ab"],
        AutomaticFailoverEnabled=True,
        MultiAZEnabled=True,
        **common,
    )["ReplicationGroup"]
    members = [
        {
            "CacheClusterId": f"{name}-{node}",
            "CacheNodeId": "0001",
            "ReadEndpoint": endpoint(account, f"{name}-{node}", 6379),
            "CurrentRole": role,
        }
        for node, role in (("001", "primary"), ("002", "replica"))
    ]
    primary = endpoint(account, name, 6379, "ng.0001")
    account.redis_host = primary["Address"]
    account.fields["ReplicationGroupId", name] = {
        "MemberClusters": [each["CacheClusterId"] for each in members],
        "NodeGroups": [
            {"NodeGroupId": "0001", "Status": "available", "PrimaryEndpoint": primary, "NodeGroupMembers": members}
        ],
    }
    account.tag(group["ARN"], "geo-redis")
    for node in ("001", "002"):
        client.create_cache_cluster(CacheClusterId=f"{name}-{node}", NumCacheNodes=1, **common)
        account.tag(account.arn("elasticache", f"cluster:{name}-{node}"), "geo-redis")


def table(account):
    key = account.tag(account.client("kms").create_key(Description="parcel data")["KeyMetadata"]["Arn"], "parcel-scans")
    keys = {each: [{"AttributeName": each, "KeyType": "HASH"}] for each in ("scanId", "trackingNo", "depotId")}
    created = create(
        account,
        "dynamodb",
        "CreateTable",
        TableName=account.name("parcel-scans"),
        KeySchema=keys["scanId"],
        AttributeDefinitions=[{"AttributeName": each, "AttributeType": "S"} for each in keys],
        BillingMode="PAY_PER_REQUEST",
        SSESpecification={"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": key},
        GlobalSecondaryIndexes=[
            {"IndexName": f"{each}-index", "KeySchema": keys[each], "Projection": {"ProjectionType": "ALL"}}
            for each in ("trackingNo", "depotId")
        ],
    )
    account.table = account.tag(created["TableDescription"]["TableArn"], "parcel-scans")


def queues(account):
    account.queue_urls, account.queue_arns, account.queue_changes = {}, {}, {}
    for source, visibility, tries in (("label-jobs", "300", 3), ("notify-jobs", "120", 5)):
        dead = f"{source}-dead"
        redrive = {"deadLetterTargetArn": account.arn("sqs", account.name(dead)), "maxReceiveCount": tries}
        for short, attributes in (
            (dead, {"MessageRetentionPeriod": "1209600"}),
            (source, {"VisibilityTimeout": visibility, "RedrivePolicy": json.dumps(redrive)}),
        ):
            create(account, "sqs", "CreateQueue", QueueName=account.name(short), Attributes=attributes)
            url = f"https://sqs.{account.region}.amazonaws.com/{account.account}/{account.name(short)}"
            account.queue_urls[short] = account.trail[-1][1]["responseElements"]["queueUrl"] = url
            account.queue_arns[short] = account.tag(account.arn("sqs", account.name(short)), short)


def balancers(account):
    elb = account.client("elbv2")
    account.balancers, account.balancer_hosts, account.target_groups = {}, {}, {}
    for short, scheme, subnets in (
        ("public-lb", "internet-facing", account.public),
        ("internal-lb", "internal", account.private),
    ):
        made = elb.create_load_balancer(
            Name=account.name(short), Scheme=scheme, Subnets=subnets, SecurityGroups=[account.groups[short]]
        )["LoadBalancers"][0]
        account.balancers[short] = account.tag(made["LoadBalancerArn"], short)
        account.balancer_hosts[short] = made["DNSName"]
        create(
            account,
            "elbv2",
            "ModifyLoadBalancerAttributes",
            LoadBalancerArn=made["LoadBalancerArn"],
            Attributes=[{"Key": "idle_timeout.timeout_seconds", "Value": "120"}],
        )
    for short, port, kind, path in (
        ("booking-svc", 8080, "ip", "/actuator/health"),
        ("tracking-svc", 9000, "ip", "/livez"),
        ("rating-engine", 8080, "instance", "/actuator/health"),
    ):
        made = create(
            account,
            "elbv2",
            "CreateTargetGroup",
            Name=account.name(f"{short}-tg"),
            Protocol="HTTP",
            Port=port,
            VpcId=account.vpc,
            TargetType=kind,
            HealthCheckPath=path,
        )
        account.target_groups[short] = account.tag(made["TargetGroups"][0]["TargetGroupArn"], short)

    def to(short):
        return [{"Type": "forward", "TargetGroupArn": account.target_groups[short]}]

    certificate = account.client("acm").request_certificate(DomainName="app.courier.example", ValidationMethod="DNS")
    listener = elb.create_listener(
        LoadBalancerArn=account.balancers["public-lb"],
        Protocol="HTTPS",
        Port=443,
        Certificates=[{"CertificateArn": certificate["CertificateArn"]}],
        DefaultActions=to("booking-svc"),
    )["Listeners"][0]["ListenerArn"]
    elb.create_rule(
        ListenerArn=listener,
        Priority=10,
        Conditions=[{"Field": "path-pattern", "Values": ["/track/*"]}],
        Actions=to("tracking-svc"),
    )
    elb.create_listener(
        LoadBalancerArn=account.balancers["internal-lb"], Protocol="HTTP", Port=80, DefaultActions=to("rating-engine")
    )


def instances(account):
    ec2, scaling, name = account.client("ec2"), account.client("autoscaling"), account.name("rating-engine")
    account.image = ec2.register_image(Name="rating-engine-7.3.0", RootDeviceName="/dev/xvda")["ImageId"]
    template = ec2.create_launch_template(
        LaunchTemplateName=name,
        LaunchTemplateData={
            "ImageId": account.image,
            "InstanceType": "c6i.large",
            "SecurityGroupIds": [account.groups["rating-engine"]],
        },
    )["LaunchTemplate"]["LaunchTemplateId"]
    scaling.create_auto_scaling_group(
        AutoScalingGroupName=name,
        LaunchTemplate={"LaunchTemplateId": template, "Version": "1"},
        MinSize=2,
        MaxSize=8,
        DesiredCapacity=4,
        VPCZoneIdentifier=",".join(account.private),
        TargetGroupARNs=[account.target_groups["rating-engine"]],
        HealthCheckType="ELB",
        HealthCheckGracePeriod=180,
        Tags=[{"Key": key, "Value": value} for key, value in account.tags("rating-engine").items()],
    )
    group = scaling.describe_auto_scaling_groups(AutoScalingGroupNames=[name])["AutoScalingGroups"][0]
    account.scaling_group = group["AutoScalingGroupARN"]
    account.instances = [each["InstanceId"] for each in group["Instances"]]
    for instance in account.instances:
        account.tag(account.arn("ec2", f"instance/{instance}"), "rating-engine")
        account.activity(
            account.long_ago,
            f"Launching a new EC2 instance: {instance}",
            "an instance was started in response to a difference between desired and actual capacity, increasing the "
            "capacity from 0 to 4.",
        )


def containers(account):
    account.client("ecs").create_cluster(clusterName=account.cluster)
    jobs, secrets = account.queue_arns["label-jobs"], account.secrets
    Service(
        account,
        "booking-svc",
        4,
        {
            "SPRING_DATASOURCE_URL": f"jdbc:postgresql://{account.writer_host}:5432/core",
            "RATING_BASE_URL": f"http://{account.balancer_hosts['internal-lb']}",
            "ADDRESS_CHECK_URL": f"https://{ADDRESS_CHECKER}/v2",
            "LABEL_QUEUE": account.queue_urls["label-jobs"],
            "JAVA_TOOL_OPTIONS": "-XX:MaxRAMPercentage=70 -Dsun.net.inetaddr.ttl=-1",
        },
        target_group=account.target_groups["booking-svc"],
        secrets={"SPRING_DATASOURCE_PASSWORD": secrets["booking-svc"]},
    )
    Service(
        account,
        "tracking-svc",
        4,
        {"REDIS_ADDR": f"{account.redis_host}:6379", "SCANS_TABLE": account.name("parcel-scans"), "LOG_LEVEL": "info"},
        target_group=account.target_groups["tracking-svc"],
        port=9000,
    )
    Service(
        account,
        "label-worker",
        4,
        {"JOBS_QUEUE_URL": account.queue_urls["label-jobs"], "LABEL_BUCKET": "courier-labels-prd", "THREADS": "12"},
        secrets={"LINEHAUL_TOKEN": secrets["label-worker"]},
    )
    pull = ["ecr:GetAuthorizationToken", "ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"]
    start, read = ([*pull, "logs:CreateLogStream", "logs:PutLogEvents"], "*"), ["secretsmanager:GetSecretValue"]
    allow(account, "booking-svc", start, (["sqs:SendMessage"], jobs), (read, secrets["booking-svc"]))
    allow(account, "tracking-svc", start, (["dynamodb:Query"], [account.table, f"{account.table}/index/*"]))
    allow(
        account,
        "label-worker",
        start,
        (["sqs:ReceiveMessage", "sqs:DeleteMessage"], jobs),
        (["s3:PutObject"], "arn:aws:s3:::courier-labels-prd/*"),
        (read, secrets["label-worker"]),
    )
    scaling = account.client("application-autoscaling")
    target = {
        "ServiceNamespace": "ecs",
        "ResourceId": f"service/{account.cluster}/{account.name('tracking-svc')}",
        "ScalableDimension": "ecs:service:DesiredCount",
    }
    scaling.register_scalable_target(MinCapacity=3, MaxCapacity=12, **target)
    scaling.put_scaling_policy(
        PolicyName="cpu-40",
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration={
            "TargetValue": 40,
            "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"},
        },
        **target,
    )
    account.scalable_target = target


def functions(account):
    client, jobs, secrets = account.client("lambda"), account.queue_arns["notify-jobs"], account.secrets
    read = ["secretsmanager:GetSecretValue"]
    interfaces = ["ec2:CreateNetworkInterface", "ec2:DescribeNetworkInterfaces", "ec2:DeleteNetworkInterface"]
    settings = {
        "scan-ingest": (
            ("nodejs22.x", 512, 10),
            {"SCANS_TABLE": account.name("parcel-scans"), "NOTIFY_QUEUE": account.queue_urls["notify-jobs"]},
            [(["dynamodb:PutItem"], account.table), (["sqs:SendMessage"], jobs)],
        ),
        "notifier": (
            ("nodejs22.x", 256, 20),
            {"SMS_ENDPOINT": f"https://{SMS_PROVIDER}/v1/messages", "SMS_KEY_ARN": secrets["notifier"]},
            [
                (["sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueueAttributes"], jobs),
                (read, secrets["notifier"]),
            ],
        ),
        "invoice-api": (
            ("python3.12", 1536, 25),
            {"MYSQL_HOST": account.billing_host, "MYSQL_SECRET_ARN": secrets["invoice-api"]},
            [(read, secrets["invoice-api"])],
        ),
        "manifest-export": (
            ("python3.12", 512, 120),
            {"PGHOST": account.reader_host},
            [(["rds-db:connect"], "*"), (["s3:PutObject"], "arn:aws:s3:::courier-manifests-prd/*")],
        ),
    }
    account.functions = {}
    for short, ((runtime, memory, timeout), variables, statements) in settings.items():
        role = account.role(short, "lambda", ["logs:PutLogEvents"], "*")
        allow(account, short, (["logs:CreateLogStream", "logs:PutLogEvents", *interfaces], "*"), *statements)
        group = account.groups.get(short)
        made = create(
            account,
            "lambda",
            "CreateFunction",
            FunctionName=account.name(short),
            Runtime=runtime,
            Handler="handler.main",
            MemorySize=memory,
            Timeout=timeout,
            Role=role,
            Code={"ZipFile": code(short)},
            Environment={"Variables": variables},
            **({"VpcConfig": {"SubnetIds": account.private, "SecurityGroupIds": [group]}} if group else {}),
        )
        account.functions[short] = account.tag(made["FunctionArn"], short)
    client.publish_version(FunctionName=account.name("scan-ingest"))
    client.create_alias(FunctionName=account.name("scan-ingest"), Name="current", FunctionVersion="1")
    client.create_event_source_mapping(FunctionName=account.name("notifier"), EventSourceArn=jobs, BatchSize=1)
    events, rule = account.client("events"), account.name("manifest-export-schedule")
    schedule = account.tag(
        events.put_rule(Name=rule, ScheduleExpression="rate(1 minute)")["RuleArn"], "manifest-export"
    )
    events.put_targets(Rule=rule, Targets=[{"Id": "export", "Arn": account.functions["manifest-export"]}])
    let_invoke(account, "manifest-export", "events", schedule)


def let_invoke(account, short, principal, source, **alias):
    account.client("lambda").add_permission(
        FunctionName=account.name(short),
        StatementId=principal,
        Action="lambda:InvokeFunction",
        Principal=f"{principal}.amazonaws.com",
        SourceArn=source,
        **alias,
    )


def gateway(account):
    client = account.client("apigateway")
    api = client.create_rest_api(name=account.name("partner-gw"))
    for path, verb, short, alias in (
        ("scans", "POST", "scan-ingest", "current"),
        ("invoices", "GET", "invoice-api", ""),
    ):
        resource = client.create_resource(restApiId=api["id"], parentId=api["rootResourceId"], pathPart=path)["id"]
        method = {"restApiId": api["id"], "resourceId": resource, "httpMethod": verb}
        function = account.functions[short] + (alias and f":{alias}")
        client.put_method(**method, authorizationType="AWS_IAM")
        client.put_integration(
            **method,
            type="AWS_PROXY",
            integrationHttpMethod="POST",
            uri=f"arn:aws:apigateway:{account.region}:lambda:path/2015-03-31/functions/{function}/invocations",
        )
        source = account.arn("execute-api", f"{api['id']}/*/{verb}/{path}")
        let_invoke(account, short, "apigateway", source, **({"Qualifier": alias} if alias else {}))
    client.create_deployment(restApiId=api["id"], stageName="v1")
    account.tag(f"arn:aws:apigateway:{account.region}::/restapis/{api['id']}", "partner-gw")
