"""Finds a cluster's address and credentials: from the pod's service account, a kubeconfig, or EKS."""

import asyncio
import base64
from pathlib import Path

import yaml  # type: ignore[import-untyped]
from kubernetes.client import Configuration
from kubernetes.config.config_exception import ConfigException
from kubernetes.config.incluster_config import load_incluster_config
from kubernetes.config.kube_config import KubeConfigLoader

from ..aws import Account, Aws, AwsError, Camel
from .clusters_file import Cluster
from .errors import KubeError


async def configuration_of(cluster: Cluster) -> Configuration:
    """The official client's configuration, with fresh credentials.

    Raises:
        KubeError: there are none.
    """
    if cluster.eks and cluster.account:
        return await _of_eks(cluster.eks, cluster.account)
    if cluster.kubeconfig:
        return await asyncio.to_thread(_of_kubeconfig, cluster.kubeconfig, cluster.context)
    configuration = Configuration()
    try:
        load_incluster_config(configuration)
    except (ConfigException, OSError) as error:
        remedy = "in_cluster works only in a pod with automountServiceAccountToken"
        raise KubeError(f"no service account is mounted: {error}", remedy) from error
    return configuration


def _of_kubeconfig(path: Path, context: str | None) -> Configuration:
    configuration = Configuration(host="")
    try:
        KubeConfigLoader(yaml.safe_load(path.read_bytes()), context, config_base_path=str(path.parent)).load_and_set(
            configuration
        )
    except yaml.YAMLError as error:
        # The parser's own message quotes the line, which may hold a token.
        line = f" in line {error.problem_mark.line + 1}" if isinstance(error, yaml.MarkedYAMLError) else ""
        raise KubeError(f"the kubeconfig {path} is not YAML{line}", "correct it") from None
    except (ConfigException, OSError, TypeError, ValueError, AttributeError) as error:
        raise KubeError(f"the kubeconfig {path} cannot be used: {error}", "correct it, or its context") from error
    if not configuration.host:
        raise KubeError(f"the kubeconfig {path} names no server", "correct it")
    return configuration


class _Authority(Camel):
    data: str


class _Eks(Camel):
    endpoint: str
    certificate_authority: _Authority


class _Described(Camel):
    cluster: _Eks


async def _of_eks(name: str, account: Account) -> Configuration:
    """Make the token as `aws eks get-token` does. EKS accepts it for 15 minutes."""
    aws = Aws(account.region, account=account)
    remedy = "check eks and account in IC_KUBERNETES_FILE, and `doctor --iam`"
    try:
        if (own := (await aws.identity()).account) != account.id:
            raise KubeError(f"the credentials are of account {own}, not {account.id}", remedy)
        found = (await aws.read(_Described, "eks", "DescribeCluster", {"name": name})).cluster
        url = await aws.identity_url({"x-k8s-aws-id": name})
    except AwsError as error:
        raise KubeError(str(error), remedy) from error
    finally:
        aws.close()
    token = base64.urlsafe_b64encode(url.encode()).decode().rstrip("=")
    return Configuration(
        host=found.endpoint,
        api_key={"BearerToken": f"Bearer k8s-aws-v1.{token}"},
        ca_cert_data=base64.b64decode(found.certificate_authority.data).decode(),
    )
