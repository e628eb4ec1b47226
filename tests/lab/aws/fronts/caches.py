"""The endpoints, security groups and replication groups of ElastiCache, which moto leaves out."""

from moto.elasticache.models import elasticache_backends

from .ageing import with_fields
from .registry import amend, front


@amend("elasticache", "DescribeCacheClusters")
def add_nodes_and_groups(account, asked, answer):
    for cluster in answer["CacheClusters"]:
        stored = backend(account).cache_clusters[cluster["CacheClusterId"]]
        cluster.setdefault(
            "SecurityGroups", [{"SecurityGroupId": each, "Status": "active"} for each in stored.security_group_ids]
        )
        if asked.get("ShowCacheNodeInfo") == "true":
            node = {
                "CacheNodeId": "0001",
                "CacheNodeStatus": "available",
                "Endpoint": endpoint(account, stored.cache_cluster_id, stored.port),
            }
            cluster.setdefault("CacheNodes", [node])


@front("elasticache", "DescribeReplicationGroups")
def describe_replication_groups(account, asked, call):
    """The groups that clusters were created in. An account that creates the groups themselves gets moto's answer."""
    members = {}
    for cluster in backend(account).cache_clusters.values():
        name = getattr(cluster, "replication_group_id", None)
        if name and asked.get("ReplicationGroupId", name) == name:
            members.setdefault(name, []).append(cluster)
    if not members or backend(account).replication_groups:
        return None
    return with_fields(
        account, {"ReplicationGroups": [described(account, *each) for each in members.items()]}, call.shape
    )


def described(account, name, clusters):
    port = clusters[0].port
    nodes = [
        {
            "CacheClusterId": each.cache_cluster_id,
            "CacheNodeId": "0001",
            "ReadEndpoint": endpoint(account, each.cache_cluster_id, port),
            "CurrentRole": "replica" if number else "primary",
        }
        for number, each in enumerate(clusters)
    ]
    return {
        "ReplicationGroupId": name,
        "ARN": account.arn("elasticache", f"replicationgroup:{name}"),
        "Status": "available",
        "Engine": clusters[0].engine,
        "CacheNodeType": clusters[0].cache_node_type,
        "ClusterEnabled": False,
        "AutomaticFailover": "enabled" if len(clusters) > 1 else "disabled",
        "MemberClusters": [each.cache_cluster_id for each in clusters],
        "NodeGroups": [
            {
                "NodeGroupId": "0001",
                "Status": "available",
                "PrimaryEndpoint": endpoint(account, name, port, "ng.0001"),
                "ReaderEndpoint": endpoint(account, f"{name}-ro", port, "ng.0001"),
                "NodeGroupMembers": nodes,
            }
        ],
    }


def endpoint(account, name, port, part="0001"):
    area, direction, number = account.region.split("-")
    return {"Address": f"{name}.a1b2c3.{part}.{area}{direction[0]}{number}.cache.amazonaws.com", "Port": int(port)}


def backend(account):
    return elasticache_backends[account.account][account.region]
