"""Computes the IAM permissions for finding EKS clusters."""

from collections.abc import Iterable, Iterator

from incident_commander.core.aws.permission import IamStatement, Where

from .client.clusters_file import ClusterSettings


def build_eks_statements(clusters: Iterable[ClusterSettings]) -> Iterator[IamStatement]:
    """Yield a statement for each EKS cluster that this process reaches with its own credentials."""
    for cluster in clusters:
        if cluster.eks and cluster.account and cluster.account.role is None:
            where = Where(region=cluster.account.region, account=cluster.account.id)
            arn = where.fill("arn:{partition}:eks:{region}:{account}:cluster/{name}", {"name": cluster.eks})
            yield IamStatement(sid="FindClusters", actions=("eks:DescribeCluster",), resources=(arn,))
