"""Operations on SQS and EventBridge: redrive dead letters to their source queues, and disable a rule."""

from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.arn import parse_arn
from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.journal import Headway, get_numeric_argument, require_action_mode

from ..operation import ActionResource, AwsOperation, Impossible, MutatingCall, Name, Operations, Progress


class DeadLetterQueue(ActionResource):
    """An SQS dead-letter queue, identified by its ARN. Its messages can be moved back to their source queues."""

    type: Literal["dead_letter_queue"]
    arn: str = Field(pattern=r"^arn:[a-z-]+:sqs:[a-z0-9-]+:\d{12}:.+$")

    @property
    def id(self) -> str:
        return f"{self.type} {self.arn.rpartition(':')[2]}"

    @classmethod
    def operations(cls) -> Operations:
        return {"redrive": Redrive}


class DeadLetters(Value):
    """The state of a dead-letter queue and of its most recent redrive task.

    Attributes:
        waiting: The approximate number of messages in the queue.
        started: When the newest task began, in milliseconds since the epoch; 0 if there was none.
    """

    waiting: int
    started: int
    status: str
    moved: int
    failure: str


class TaskStartedAfter(Value):
    """The goal of a redrive. Any redrive task that started after the time in `started` meets the goal."""

    started: int
    per_second: int


class Redrive(AwsOperation[DeadLetterQueue, DeadLetters, TaskStartedAfter]):
    """Moves the messages back to their source queues. SQS runs only one redrive task per queue at a time."""

    repeatable = False
    wait_seconds = 1800.0

    async def read(self, token: str, goal: TaskStartedAfter | None) -> DeadLetters:
        arn = self.resource.arn
        queue = parse_arn(arn)
        owner = {"QueueName": queue.resource.partition(":")[0], "QueueOwnerAWSAccountId": queue.account}
        url = (await self.aws.read(_Url, "sqs", "GetQueueUrl", owner)).queue_url
        asked = {"QueueUrl": url, "AttributeNames": ["ApproximateNumberOfMessages"]}
        waiting = (await self.aws.read(_Attributes, "sqs", "GetQueueAttributes", asked)).waiting
        tasks = await self._read_list(_Task, "Results", "sqs:ListMessageMoveTasks", {"SourceArn": arn, "MaxResults": 1})
        newest = max(tasks, key=lambda each: each.started_timestamp, default=_Task())
        return DeadLetters(
            waiting=waiting,
            started=newest.started_timestamp,
            status=newest.status,
            moved=newest.approximate_number_of_messages_moved,
            failure=newest.failure_reason,
        )

    def aim(self, start: DeadLetters, action: Action) -> TaskStartedAfter:
        if start.status in ("RUNNING", "CANCELLING"):
            raise Impossible(f"the messages of {self.resource.id} are already being moved; wait until that is done")
        if start.waiting == 0:
            raise Impossible(f"{self.resource.id} is empty; there is nothing to move")
        return TaskStartedAfter(started=start.started, per_second=round(get_numeric_argument(action, "per_second")))

    def call(self, now: DeadLetters, goal: TaskStartedAfter, token: str) -> MutatingCall:
        return MutatingCall(
            service="sqs",
            operation="StartMessageMoveTask",
            parameters={"SourceArn": self.resource.arn, "MaxNumberOfMessagesPerSecond": goal.per_second},
        )

    def judge(self, start: DeadLetters, goal: TaskStartedAfter, now: DeadLetters) -> Progress:
        if now.started <= goal.started:
            return Progress(
                state="untouched", detail=f"no new task has started, and {now.waiting} messages are waiting"
            )
        seen = f"the task is {now.status}, {now.moved} messages are moved and {now.waiting} are waiting"
        if now.status == "COMPLETED":
            return Progress(state="done", detail=seen)
        ended = now.status in ("FAILED", "CANCELLED")
        return Progress(
            state="failed" if ended else "working",
            detail=f"{seen} {now.failure}".strip(),
            headway=Headway(completed=now.moved),
        )


class ListedEventRule(ActionResource):
    """An EventBridge rule that starts work."""

    type: Literal["event_rule"]
    name: Name
    bus: Name = "default"

    id_format = "{bus}/{name}"

    @property
    def names(self) -> dict[str, str]:
        own = super().names
        return own | {"path": f"{own['bus']}/{own['name']}".removeprefix("default/")}

    @classmethod
    def operations(cls) -> Operations:
        return {"pause": PauseRule}


class EventRuleState(Value):
    """The state of an EventBridge rule, such as ENABLED."""

    state: str


class PauseRule(AwsOperation[ListedEventRule, EventRuleState, EventRuleState]):
    """Disables a rule."""

    wait_seconds = 60.0

    async def read(self, token: str, goal: EventRuleState | None) -> EventRuleState:
        rule = await self.aws.read(_Rule, "events", "DescribeRule", self._identify())
        if rule.managed_by:
            raise Impossible(f"{self.resource.id} is managed by {rule.managed_by}; change it there")
        return EventRuleState(state=rule.state)

    def aim(self, start: EventRuleState, action: Action) -> EventRuleState:
        require_action_mode(action, "pause")
        if start.state != "ENABLED":
            raise Impossible(f"{self.resource.id} is {start.state}; only an ENABLED rule can be paused")
        return EventRuleState(state="DISABLED")

    def way_back(self, start: EventRuleState) -> EventRuleState:
        return start

    def call(self, now: EventRuleState, goal: EventRuleState, token: str) -> MutatingCall:
        operation = "EnableRule" if goal.state == "ENABLED" else "DisableRule"
        return MutatingCall(service="events", operation=operation, parameters={**self._identify()})

    def judge(self, start: EventRuleState, goal: EventRuleState, now: EventRuleState) -> Progress:
        return Progress.of(start, goal, now, f"the rule is {now.state}")

    def _identify(self) -> dict[str, str]:
        return {"Name": self.resource.name, "EventBusName": self.resource.bus}


class _Url(Pascal):
    queue_url: str


class _Attributes(Pascal):
    waiting: int = Field(validation_alias=AliasPath("Attributes", "ApproximateNumberOfMessages"))


class _Task(Pascal):
    started_timestamp: int = 0
    status: str = ""
    approximate_number_of_messages_moved: int = 0
    failure_reason: str = ""


class _Rule(Pascal):
    state: str
    managed_by: str = ""
