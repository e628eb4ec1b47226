"""The conditions and events of common operators, spelled as in their source, and whether each one is a failure."""

import pytest

from incident_commander.platforms.kubernetes.defects.operators import Operators
from incident_commander.platforms.kubernetes.defects.view import InspectedCluster

from .shop import Shop, condition

# Each state is a type, a status, an age in minutes, a reason and a message. "Event" is a repeated warning.
STATES = {
    # kubernetes-sigs/karpenter: pkg/controllers/nodeclaim/{lifecycle,consistency,disruption}
    # aws/karpenter-provider-aws: pkg/errors/errors.go
    "NodeClaim": [
        (False, ("Launched", "Unknown", 0.1, "AwaitingReconciliation")),
        (True, ("Launched", "Unknown", 1, "Unauthorized")),
        (True, ("Launched", "Unknown", 1, "InsufficientFreeAddressesInSubnet")),
        (False, ("Registered", "Unknown", 1, "NodeNotFound", "Node not registered with cluster")),
        (True, ("Registered", "Unknown", 9, "NodeNotFound", "Node not registered with cluster")),
        (False, ("Drifted", "True", 90, "AMIDrift"), ("Consolidatable", "True", 90)),
        (False, ("ConsistentStateFound", "False", 90, "ConsistencyCheckFailed")),
        (False, ("Event", "Warning", 1, "FailedConsistencyCheck", "expected more memory")),
    ],
    # kubernetes-sigs/karpenter: pkg/controllers/nodepool/{readiness,registrationhealth}
    "NodePool": [
        (False, ("NodeRegistrationHealthy", "Unknown", 900, "AwaitingReconciliation")),
        (True, ("NodeRegistrationHealthy", "False", 1, "RegistrationFailed")),
        (True, ("NodeClassReady", "False", 1, "NodeClassNotFound")),
    ],
    # aws/karpenter-provider-aws: pkg/controllers/nodeclass
    "EC2NodeClass": [
        (True, ("SubnetsReady", "False", 1, "SubnetsNotFound")),
        (True, ("ValidationSucceeded", "False", 1, "RunInstancesAuthCheckFailed")),
    ],
    # kubernetes-sigs/aws-load-balancer-controller: pkg/k8s/events.go
    "TargetGroupBinding": [(True, ("Event", "Warning", 1, "BackendNotFound", "backend not found"))],
    # istio/istio: pilot/pkg/config/kube/gateway
    "Gateway": [
        (False, ("Conflicted", "False", 90, "NoConflicts", "No errors found")),
        (True, ("Conflicted", "True", 9, "HostnameConflict")),
        (True, ("ResolvedRefs", "False", 9, "RefNotPermitted")),
    ],
    # argoproj/argo-rollouts: utils/conditions/conditions.go, rollout/sync.go
    "Rollout": [
        (False, ("Healthy", "False", 45, "RolloutHealthy"), ("Phase", "True", 45, "Progressing")),
        (False, ("Completed", "False", 45, "RolloutCompleted"), ("Progressing", "Unknown", 45, "RolloutPaused")),
        (False, ("Event", "Warning", 1, "TargetGroupUnverified", "canary weight 20 not yet set")),
        (True, ("Progressing", "False", 1, "RolloutAborted")),
        (True, ("Progressing", "False", 1, "ProgressDeadlineExceeded")),
        (True, ("InvalidSpec", "True", 1, "InvalidSpec")),
    ],
    # fluxcd/flagger: pkg/canary/status.go, pkg/controller/scheduler_hooks.go
    "Canary": [
        (False, ("Event", "Warning", 1, "Synced", "Halt cart.shop advancement waiting for promotion approval gate")),
        (True, ("Promoted", "False", 1, "Failed")),
    ],
    # kedacore/keda: apis/keda/v1alpha1/condition_types.go, pkg/scaling/executor
    "ScaledObject": [
        (False, ("Active", "False", 90, "ScalerNotActive"), ("Fallback", "False", 90, "NoFallbackFound")),
        (False, ("Ready", "Unknown", 90), ("Paused", "True", 90, "ScaledObjectPaused")),
        (True, ("Ready", "Unknown", 1, "PartialTriggerError")),
        (True, ("Fallback", "True", 1, "FallbackExists")),
        (True, ("HPAActive", "False", 1, "FailedGetExternalMetric")),
    ],
    # external-secrets/external-secrets: pkg/controllers/secretstore/common.go
    "SecretStore": [
        (False, ("Event", "Warning", 1, "StoreUnmaintained", "store isn't currently maintained")),
        (False, ("Event", "Warning", 1, "StoreDeprecated", "store is deprecated")),
        (True, ("Ready", "False", 1, "InvalidProviderConfig")),
    ],
    # cert-manager/cert-manager: internal/controller/certificates/policies, pkg/controller/acmechallenges
    "Certificate": [
        (False, ("Ready", "False", 5, "DoesNotExist"), ("Issuing", "True", 5, "DoesNotExist")),
        (True, ("Ready", "False", 1, "Expired"), ("Issuing", "True", 1, "Expired")),
        (True, ("Issuing", "False", 1, "Failed")),
    ],
    "Challenge": [
        (True, ("Phase", "True", 9, "pending", "Waiting for HTTP-01 challenge propagation: wrong status code '404'")),
    ],
    # cloudnative-pg/cloudnative-pg: api/v1/cluster_types.go
    "Cluster": [
        (False, ("LastBackupSucceeded", "False", 45, "BackupStarted")),
        (False, ("Ready", "False", 5, "ClusterIsNotReady"), ("Phase", "True", 5, "Setting up primary")),
        (True, ("ContinuousArchiving", "False", 1, "ContinuousArchivingFailing")),
        (True, ("Phase", "True", 1, "Unable to create required cluster objects")),
    ],
    # aws-controllers-k8s/runtime: apis/core/v1alpha1/conditions.go
    "DBInstance": [
        (False, ("ACK.Advisory", "True", 90), ("ACK.LateInitialized", "False", 90)),
        (True, ("ACK.Terminal", "True", 1)),
        (True, ("ACK.Recoverable", "True", 1)),
    ],
    # crossplane/crossplane-runtime: apis/common/v1/condition.go
    "Bucket": [
        (False, ("Ready", "False", 9, "Creating"), ("Synced", "False", 90, "ReconcilePaused")),
        (True, ("Synced", "False", 1, "ReconcileError")),
    ],
    # fluxcd/pkg: apis/meta/conditions.go
    "Kustomization": [
        (False, ("Ready", "Unknown", 5, "Progressing")),
        (True, ("Ready", "False", 1, "ReconciliationFailed")),
    ],
    # strimzi/strimzi-kafka-operator: StatusUtils.java, KafkaAssemblyOperator.java
    "Kafka": [
        (False, ("NotReady", "True", 5, "Creating"), ("Warning", "True", 90, "DeprecatedFields")),
        (True, ("NotReady", "True", 45, "Creating")),
        (True, ("NotReady", "True", 1, "TimeoutException")),
    ],
}
CASES = [
    pytest.param(kind, states, is_failure, id=f"{kind} {' '.join(map(str, states[0][:4]))}")
    for kind, rows in STATES.items()
    for is_failure, *states in rows
]


@pytest.mark.parametrize(("kind", "states", "is_failure"), CASES)
def test_only_a_failure_is_reported(kind, states, is_failure):
    shop = Shop()
    shop.add(kind, "main", status={"conditions": [condition(*each) for each in states if each[0] != "Event"]})
    for _, _, minutes, reason, message in (each for each in states if each[0] == "Event"):
        shop.event(kind, "main", reason, message, minutes=minutes)
        shop.items[-1]["count"] = 5
    operators = Operators(InspectedCluster(shop.state()))
    assert bool(operators.reports(operators.objects)) is is_failure
