"""Reaches the probe on an EC2 instance with Run Command of AWS Systems Manager."""

from dataclasses import dataclass

from incident_commander.core.aws.sdk.client import Aws
from incident_commander.core.aws.sdk.errors import AwsError, Denied, Throttled
from incident_commander.core.ports import RAISE_LIMIT

from .agent_errors import find_write_failure
from .client import Mode, ProbeFailed
from .failures import explain_probe_exit, quote_last_output_line
from .run_command import DELIVERY_TIMEOUT_SECONDS, MAX_THROTTLED_SECONDS, CommandInvocation, InstanceResult, RunCommand
from .ssm_documents import DOCUMENT_NAMES, MAX_EXECUTION_SECONDS

MAX_ANSWER_CHARACTERS = 23_900
"""Systems Manager returns the first 24,000 characters of the output, including the line break."""
MAX_EXCHANGE_SECONDS = 35
"""How long a read may take. AWS may still start it later, which does no harm."""
MAX_ACTION_EXCHANGE_SECONDS = MAX_THROTTLED_SECONDS + DELIVERY_TIMEOUT_SECONDS + MAX_EXECUTION_SECONDS + 10
"""A request about an action is awaited until AWS gives up on it, so that it cannot start after we have moved on."""

_NOT_DELIVERED = ("Delayed", "DeliveryTimedOut", "Undeliverable")
_CHECK_AGENT = "check that it is running, and that Systems Manager lists it as an online managed node"
_CHECK_COMMAND = "look at the command in the Run Command history of Systems Manager"
_CHECK_RATE = f"check what else calls Systems Manager, or {RAISE_LIMIT}"


@dataclass(frozen=True, slots=True)
class SsmTransport:
    """The Transport to one instance. A command for an action is never shared with another instance.

    Attributes:
        state: The instance's state in EC2, such as `running` or `stopped`.
        can_act: Whether the document for actions may be sent.
        max_seconds: How long a read may take.
        commands: What combines this instance's reads with those of others. Without it, each read is its own command.
        acting: The client for actions, if they have a role of their own.
    """

    aws: Aws
    instance_id: str
    state: str = "running"
    can_act: bool = False
    max_characters: int = MAX_ANSWER_CHARACTERS
    max_seconds: float = MAX_EXCHANGE_SECONDS
    commands: RunCommand | None = None
    acting: Aws | None = None

    async def exchange(self, mode: Mode, request: str) -> str:
        if mode == "act" and not self.can_act:
            raise ProbeFailed("actions on it are not enabled", "set `act = true` in the hosts file", nothing_done=True)
        if self.state != "running":
            reason = f"EC2 reports that it is {quote_last_output_line(self.state)}"
            raise ProbeFailed(reason, "start the instance", nothing_done=True, is_unreachable=True)
        commands, document = self.commands or RunCommand(self.aws), DOCUMENT_NAMES[mode]
        if mode == "act" and self.acting is not None:
            commands = RunCommand(self.acting)
        seconds = self.max_seconds if mode == "read" else MAX_ACTION_EXCHANGE_SECONDS
        result = await commands.run(document, request, self.instance_id, seconds, may_share=mode == "read")
        if result.error and not result.is_sent:
            raise _not_sent(result.error, document) from result.error
        if result.error:
            reason = f"its answer cannot be read: {result.error}"
            raise ProbeFailed(reason, _CHECK_COMMAND, nothing_done=False) from result.error
        if not result.ended.is_set():
            raise _timed_out(result, seconds)
        if result.invocation.status != "Success":
            raise _failure(result.invocation)
        return result.invocation.standard_output_content


def _timed_out(result: InstanceResult, seconds: float) -> ProbeFailed:
    invocation = result.invocation
    if invocation.detailed_status in _NOT_DELIVERED:
        return _failure(invocation)
    # An ordinary poll may be running when the time is up, so that alone does not show that AWS is slow.
    was_never_seen = result.is_being_fetched and not invocation.status_details
    if not result.is_sent or invocation.is_finished or was_never_seen:
        reason = f"Systems Manager was throttled or too slow to return its answer within {seconds:g} seconds"
        return ProbeFailed(reason, _CHECK_RATE, nothing_done=False)
    reason = f"Systems Manager returned no answer from it within {seconds:g} seconds"
    return ProbeFailed(reason, _CHECK_AGENT, nothing_done=False)


def _failure(invocation: CommandInvocation) -> ProbeFailed:
    status = invocation.detailed_status
    if status in _NOT_DELIVERED:
        # AWS also reports this if an agent received the command and then lost its connection.
        reason = f"it does not respond to Systems Manager, which reports {status}"
        return ProbeFailed(reason, _CHECK_AGENT, nothing_done=False, is_unreachable=True)
    if status == "ExecutionTimedOut":
        reason = f"its probe did not answer within {MAX_EXECUTION_SECONDS} seconds"
        return ProbeFailed(reason, "check the load on the host", nothing_done=False)
    outputs = (invocation.standard_error_content, invocation.standard_output_content, invocation.listed_output)
    if write_failure := find_write_failure("\n".join(outputs)):
        reason = f'its SSM agent reports "{write_failure.quote}"'
        remedy = "check whether its root disk is full or read-only"
        return ProbeFailed(reason, remedy, nothing_done=False, write_failure=write_failure)
    if status == "Failed" and invocation.response_code > 0:
        errors = invocation.standard_error_content.partition("failed to run commands:")[0]  # The agent adds this.
        return explain_probe_exit(invocation.response_code, errors)
    return ProbeFailed(
        f"its command ended with the status {quote_last_output_line(status)}", _CHECK_COMMAND, nothing_done=False
    )


def _not_sent(error: AwsError, document: str) -> ProbeFailed:
    if error.code == "InvalidInstanceId":
        return ProbeFailed("Systems Manager does not manage it at the moment", _CHECK_AGENT, nothing_done=True)
    if error.code == "InvalidDocument":
        remedy = "deploy the template from `incident-commander hosts install --format ssm` there"
        return ProbeFailed(f"its account and region have no document {document}", remedy, nothing_done=True)
    if isinstance(error, Denied):
        remedy = "give the server the policy from `incident-commander doctor --iam`"
        return ProbeFailed(f"IAM does not allow sending {document} to it", remedy, nothing_done=True)
    if isinstance(error, Throttled):
        return ProbeFailed("Systems Manager throttled every attempt to send a command", _CHECK_RATE, nothing_done=True)
    return ProbeFailed(f"the request to it failed: {error}", _CHECK_COMMAND, nothing_done=error.nothing_done)
