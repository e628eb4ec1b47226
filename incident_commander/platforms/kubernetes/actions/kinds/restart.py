"""Replaces all pods of a workload."""

from incident_commander.core.fixes.plan import Action
from incident_commander.fixes.actions.kinds import RestartKind

from ..base import KubernetesAction
from ..operation import KubernetesTarget
from ..templates import Restart


class KubernetesRestart(KubernetesAction, RestartKind):
    def create_operation(self, action: Action, target: KubernetesTarget) -> Restart:
        return Restart(target)
