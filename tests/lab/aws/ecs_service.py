"""An ECS service, with the history that moto does not keep."""

import json

from wire import moment, stamp


class Service:
    """An ECS service with its deployments, tasks and events. A deployment stops half of the old tasks before it starts
    new ones.
    """

    def __init__(self, shop, short, count, variables, target_group=None, secrets=None, port=8080):
        """`secrets` has the ARN that each variable is read from. The account needs a security group named `short`."""
        self.secrets, self.port = secrets or {}, port
        shop.services[short] = self
        self.shop, self.short, self.name, self.count, self.variables = shop, short, shop.name(short), count, variables
        self.arn, self.cluster = (
            shop.tag(shop.arn("ecs", f"service/{shop.cluster}/{self.name}"), short),
            shop.arn("ecs", f"cluster/{shop.cluster}"),
        )
        self.role = shop.role(
            short, "ecs-tasks", ["sqs:SendMessage", "secretsmanager:GetSecretValue", "ecr:*", "logs:*"], "*"
        )
        self.repository = shop.client("ecr").create_repository(repositoryName=f"{shop.application}/{short}")[
            "repository"
        ]["repositoryUri"]
        self.deployments, self.tasks, self.messages = [], [], []
        self.network = {
            "awsvpcConfiguration": {
                "subnets": shop.private,
                "securityGroups": [shop.groups[short]],
                "assignPublicIp": "DISABLED",
            }
        }
        self.balancers = (
            [{"targetGroupArn": target_group, "containerName": short, "containerPort": port}] if target_group else []
        )
        self.deploy(shop.long_ago, "1.40.2")

    def deploy(self, at, tag, memory=2048, pushed=True, completes=True):
        shop, ecs = self.shop, self.shop.client("ecs")
        if pushed:
            manifest = {
                "schemaVersion": 2,
                "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
                "layers": [{"size": 1, "digest": "sha256:" + shop.hexadecimal(64)}],
            }
            shop.change(
                at - 40,
                "github-actions",
                "ecr",
                "PutImage",
                repositoryName=f"{shop.application}/{self.short}",
                imageTag=tag,
                imageManifest=json.dumps(manifest),
            )
        self.image, self.memory = f"{self.repository}:{tag}", str(memory)
        container = {
            "name": self.short,
            "image": self.image,
            "essential": True,
            "portMappings": [{"containerPort": self.port}],
            "environment": [{"name": name, "value": value} for name, value in self.variables.items()],
            "secrets": [{"name": name, "valueFrom": arn} for name, arn in self.secrets.items()],
            "logConfiguration": {
                "logDriver": "awslogs",
                "options": {
                    "awslogs-group": shop.log_group(self.short),
                    "awslogs-region": shop.region,
                    "awslogs-stream-prefix": "ecs",
                },
            },
        }
        definition = shop.change(
            at - 3,
            "github-actions",
            "ecs",
            "RegisterTaskDefinition",
            family=self.name,
            cpu="256",
            memory=self.memory,
            networkMode="awsvpc",
            requiresCompatibilities=["FARGATE"],
            taskRoleArn=self.role,
            executionRoleArn=self.role,
            containerDefinitions=[container],
        )["taskDefinition"]["taskDefinitionArn"]
        shop.fields["taskDefinitionArn", definition] = {"registeredAt": moment(at - 3)}
        new = {
            "id": f"ecs-svc/{shop.random.randrange(10**18, 10**19)}",
            "status": "PRIMARY",
            "taskDefinition": definition,
            "desiredCount": self.count,
            "failedTasks": 0,
            "createdAt": moment(at),
            "updatedAt": moment(at),
            "launchType": "FARGATE",
        }
        if not self.deployments:
            ecs.create_service(
                cluster=shop.cluster,
                serviceName=self.name,
                taskDefinition=definition,
                desiredCount=self.count,
                launchType="FARGATE",
                networkConfiguration=self.network,
                loadBalancers=self.balancers,
            )
        for old in self.deployments:
            old["status"] = "ACTIVE"
        self.deployments.insert(0, new)
        shop.record(
            at,
            "github-actions",
            "ecs",
            "UpdateService",
            {"cluster": shop.cluster, "service": self.name, "taskDefinition": definition},
            {"service": {"serviceArn": self.arn, "deployments": [{"id": new["id"]}]}},
        )
        self.rollout(at, "IN_PROGRESS", "in progress")
        old_tasks = self.running()
        for number in range(self.count if completes else self.count // 2):
            begins = at + 10 + 50 * (number // 2)
            if old_tasks:
                self.stop(
                    old_tasks[number],
                    begins,
                    "ServiceSchedulerInitiated",
                    f"Scaling activity initiated by (deployment {new['id']})",
                    exitCode=0,
                )
            if completes:
                self.start(begins + 5)
        if completes:
            self.rollout(at + 110, "COMPLETED", "completed")
            self.say(at + 110, "has reached a steady state.", "SERVICE_STEADY_STATE")

    def rollout(self, at, state, words):
        deployment = self.deployments[0]
        deployment |= {
            "rolloutState": state,
            "rolloutStateReason": f"ECS deployment {deployment['id']} {words}.",
            "updatedAt": moment(at),
        }
        detail = {
            "eventType": "INFO",
            "eventName": f"SERVICE_DEPLOYMENT_{state}",
            "deploymentId": deployment["id"],
            "updatedAt": stamp(at),
            "reason": deployment["rolloutStateReason"],
        }
        self.shop.emit(at, "aws.ecs", "ECS Deployment State Change", self.arn, detail)

    def say(self, at, message, event=None):
        self.messages.append(
            {"id": self.shop.identifier(), "createdAt": moment(at), "message": f"(service {self.name}) {message}"}
        )
        if event:
            detail = {
                "eventType": "INFO" if "STEADY" in event else "WARN",
                "eventName": event,
                "clusterArn": self.cluster,
                "createdAt": stamp(at),
            }
            self.shop.emit(at, "aws.ecs", "ECS Service Action", self.arn, detail)

    def start(self, at, runs=True):
        shop, short_id = self.shop, self.shop.hexadecimal(32)
        container = {
            "name": self.short,
            "image": self.image,
            "lastStatus": "RUNNING" if runs else "PENDING",
            "networkInterfaces": [{"privateIpv4Address": f"10.0.10.{shop.random.randint(20, 250)}"}],
        }
        task = {
            "taskArn": shop.arn("ecs", f"task/{shop.cluster}/{short_id}"),
            "clusterArn": self.cluster,
            "taskDefinitionArn": self.deployments[0]["taskDefinition"],
            "group": f"service:{self.name}",
            "startedBy": self.deployments[0]["id"],
            "launchType": "FARGATE",
            "cpu": "256",
            "memory": self.memory,
            "availabilityZone": shop.region + shop.random.choice("ab"),
            "createdAt": moment(at),
            "desiredStatus": "RUNNING",
            "lastStatus": container["lastStatus"],
            "containers": [container],
        } | ({"startedAt": moment(at + 20)} if runs else {})
        self.tasks.append(task)
        self.say(at, f"has started 1 tasks: (task {short_id}).")
        self.announce(at + 20 * runs, task)
        return task

    def stop(self, task, at, stop_code, why, **container):
        task |= {
            "desiredStatus": "STOPPED",
            "lastStatus": "STOPPED",
            "stopCode": stop_code,
            "stoppedReason": why,
            "stoppedAt": moment(at),
        }
        task["containers"][0] |= {"lastStatus": "STOPPED"} | container
        if stop_code == "ServiceSchedulerInitiated":
            self.say(at, f"has stopped 1 running tasks: (task {task['taskArn'].rpartition('/')[2]}).")
        else:
            self.deployments[0]["failedTasks"] += 1
        self.announce(at, task)

    def write(self, task, at, text):
        """Write a line to the log stream of one task."""
        stream = self.shop.log_stream(self.short, at, task["taskArn"].rpartition("/")[2])
        self.shop.lines.append((at, self.shop.log_group(self.short), stream, text))

    def announce(self, at, task):
        self.shop.emit(
            at,
            "aws.ecs",
            "ECS Task State Change",
            task["taskArn"],
            json.loads(json.dumps(task, default=lambda when: stamp(when.timestamp()))),
        )

    def running(self):
        return [task for task in self.tasks if task["lastStatus"] == "RUNNING"]

    def revision(self, deployment):
        return self.arn.replace(":service/", ":service-revision/") + deployment["id"].removeprefix("ecs-svc")

    def described(self):
        def counts(tasks):
            return {
                "runningCount": sum(each["lastStatus"] == "RUNNING" for each in tasks),
                "pendingCount": sum(each["lastStatus"] == "PENDING" for each in tasks),
            }

        deployments = [
            each | counts([task for task in self.tasks if task["startedBy"] == each["id"]]) for each in self.deployments
        ]
        return counts(self.tasks) | {
            "serviceArn": self.arn,
            "serviceName": self.name,
            "clusterArn": self.cluster,
            "status": "ACTIVE",
            "desiredCount": self.count,
            "launchType": "FARGATE",
            "loadBalancers": self.balancers,
            "taskDefinition": self.deployments[0]["taskDefinition"],
            "networkConfiguration": self.network,
            "createdAt": moment(self.shop.long_ago),
            "deploymentController": {"type": "ECS"},
            "deploymentConfiguration": {
                "minimumHealthyPercent": 50,
                "maximumPercent": 100,
                "deploymentCircuitBreaker": {"enable": False, "rollback": False},
            },
            "deployments": [each for each in deployments if each["status"] == "PRIMARY" or each["runningCount"]],
            "events": sorted(self.messages, key=lambda each: each["createdAt"], reverse=True)[:100],
        }
