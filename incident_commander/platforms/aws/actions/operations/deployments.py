"""Defines the operation that stops a running CodeDeploy deployment and rolls it back."""

from typing import Literal

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Camel
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action, EarlierRelease
from incident_commander.fixes.journal import Headway, refuse_forward

from ..operation import ActionResource, Impossible, MutatingCall, Name, Operations, Progress
from .releases import DEPLOY_AGAIN, FoundRelease, ReleaseRecords, ReleaseRollback

_UNDER_WAY = ("Created", "Queued", "InProgress", "Baking", "Ready")
_RESTORING_CREATORS = (
    "codeDeployRollback", "CloudFormationRollback", "CodeDeployAutoUpdate", "autoscaling", "autoscalingTermination",
)  # fmt: skip
"""The creators of deployments that release nothing new. Stopping one would interrupt a recovery or a scaling."""


class DeploymentGroup(ActionResource):
    """A CodeDeploy deployment group whose running deployment can be stopped and rolled back."""

    type: Literal["codedeploy_group"]
    application: Name
    name: Name

    id_format = "{application}/{name}"

    @classmethod
    def operations(cls) -> Operations:
        return {"rollback": StopDeployment}


class DeploymentState(Value):
    """A deployment and the deployment that rolls it back. Either is empty if it does not exist."""

    id: str = ""
    status: str = ""
    back: str = ""
    back_status: str = ""
    headway: Headway = Headway()


class StoppedDeployment(Value):
    """The deployment to stop and roll back."""

    id: str


class StopDeployment(ReleaseRollback[DeploymentGroup, DeploymentState, StoppedDeployment]):
    """Stops the deployment in progress and has CodeDeploy redeploy the last good revision."""

    wait_seconds = 1800.0

    async def find_release(self, records: ReleaseRecords) -> FoundRelease:
        running = (await self.read("", None)).id
        # Other references, such as a commit or an event of CloudTrail, do not identify a deployment.
        if records.reference.startswith("d-") and records.reference != running:
            raise Impossible(
                f"{self.resource.id} is running deployment {running}, not {records.reference}. {DEPLOY_AGAIN}"
            )
        return FoundRelease(EarlierRelease(name=f"the revision before deployment {running}", replaces=(running,)))

    async def read(self, token: str, goal: StoppedDeployment | None) -> DeploymentState:
        if goal is not None:
            return await self._deployment(goal.id)
        asked = {
            "applicationName": self.resource.application,
            "deploymentGroupName": self.resource.name,
            "includeOnlyStatuses": list(_UNDER_WAY),
        }
        running = await self._read_list(str, "deployments", "codedeploy:ListDeployments", asked, all_pages=True)
        for deployment in running:
            if (await self._info(deployment)).creator not in _RESTORING_CREATORS:
                return await self._deployment(deployment)
        raise Impossible(
            f"{self.resource.id} has no deployment in progress that could be stopped. CodeDeploy's own rollbacks "
            "and its deployments for Auto Scaling are never stopped"
        )

    async def _deployment(self, deployment: str) -> DeploymentState:
        info = await self._info(deployment)
        if not info.rollback_id:
            return DeploymentState(id=deployment, status=info.status)
        back = await self._info(info.rollback_id)
        return DeploymentState(
            id=deployment,
            status=info.status,
            back=info.rollback_id,
            back_status=back.status,
            headway=Headway(completed=back.succeeded),
        )

    async def _info(self, deployment: str) -> _Deployment:
        asked = {"deploymentId": deployment}
        return await self.aws.read(_Deployment, "codedeploy", "GetDeployment", asked)

    def aim(self, start: DeploymentState, action: Action) -> StoppedDeployment:
        refuse_forward(action)
        if self.release:
            self._require_unchanged(self.release, start.id)
        return StoppedDeployment(id=start.id)

    def call(self, now: DeploymentState, goal: StoppedDeployment, token: str) -> MutatingCall:
        return MutatingCall(
            service="codedeploy",
            operation="StopDeployment",
            parameters={"deploymentId": goal.id, "autoRollbackEnabled": True},
        )

    def judge(self, start: DeploymentState, goal: StoppedDeployment, now: DeploymentState) -> Progress:
        seen = f"deployment {now.id} is {now.status}"
        seen += f", and its rollback {now.back} is {now.back_status}" if now.back else ""
        if now.status == "Succeeded":
            return Progress(state="failed", detail=f"{seen}: it ended before it could be stopped")
        if now.back_status == "Succeeded":
            return Progress(state="done", detail=seen)
        if now.back_status in ("Failed", "Stopped"):
            return Progress(state="failed", detail=seen)
        return Progress(
            state="working" if now.status == "Stopped" or now.back else "untouched", detail=seen, headway=now.headway
        )


class _Deployment(Camel):
    status: str = Field(validation_alias=AliasPath("deploymentInfo", "status"))
    creator: str = Field(default="", validation_alias=AliasPath("deploymentInfo", "creator"))
    succeeded: int = Field(default=0, validation_alias=AliasPath("deploymentInfo", "deploymentOverview", "Succeeded"))
    rollback_id: str = Field(
        default="", validation_alias=AliasPath("deploymentInfo", "rollbackInfo", "rollbackDeploymentId")
    )
