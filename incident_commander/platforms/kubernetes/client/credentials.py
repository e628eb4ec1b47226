"""Finds a cluster's address and credentials: from the clusters file, the pod's account, a kubeconfig, or EKS."""

import asyncio
import base64
import socket
import ssl
from urllib.parse import urlsplit

from kubernetes.config.config_exception import ConfigException
from kubernetes.config.incluster_config import load_incluster_config
from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Aws, AwsAccount, AwsError, Camel

from .address import ADDRESS_REMEDY, METADATA_REFUSAL, is_metadata_host
from .clusters_file import ClusterSettings
from .connection import ClusterConnection
from .errors import KubeError
from .kubeconfig import read_kubeconfig
from .tls import add_client_certificate, decode_certificates


async def load_cluster_connection(cluster: ClusterSettings) -> ClusterConnection:
    """Return the connection settings of a cluster, with fresh credentials.

    Raises:
        KubeError: No credentials could be obtained.
    """
    if cluster.server:
        return await asyncio.to_thread(_build_direct_connection, cluster.server, cluster)
    if cluster.eks and cluster.account:
        return await _of_eks(cluster.eks, cluster.account)
    if cluster.kubeconfig:
        return await asyncio.to_thread(read_kubeconfig, cluster.kubeconfig, cluster.context, cluster.timeout_seconds)
    configuration = ClusterConnection()
    try:
        load_incluster_config(configuration)
    except (ConfigException, OSError) as error:
        remedy = "in_cluster works only in a pod with automountServiceAccountToken"
        raise KubeError(f"no service account is mounted: {error}", remedy) from error
    return configuration


def _build_direct_connection(server: str, cluster: ClusterSettings) -> ClusterConnection:
    """Return the connection that the cluster's own keys define. No kubeconfig is read."""
    if any(map(is_metadata_host, _resolve_host(urlsplit(server).hostname or ""))):
        raise KubeError(METADATA_REFUSAL, ADDRESS_REMEDY)
    connection = ClusterConnection(host=server, tls_server_name=cluster.tls_server_name)
    connection.tls_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if cluster.certificate_authority_data:
        connection.ca_cert_data = decode_certificates(cluster.certificate_authority_data).decode()
    connection.if_rejected = "connect the cluster again in Setup, or replace its credentials in the clusters file"
    if cluster.token:
        connection.api_key = {"BearerToken": f"Bearer {cluster.token.get_secret_value()}"}
    if cluster.client_certificate_data and cluster.client_key_data:
        key = cluster.client_key_data.get_secret_value()
        try:
            add_client_certificate(connection.tls_context, cluster.client_certificate_data, key)
        except ssl.SSLError as error:
            reason = f"the client certificate cannot be used with its key ({error.reason})"
            raise KubeError(reason, "copy both from the same kubeconfig") from None
    return connection


def _resolve_host(host: str) -> list[str]:
    try:
        return [str(entry[4][0]) for entry in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)]
    except socket.gaierror:
        return []  # A proxy may know the name. Otherwise, the request reports that it is unknown.


class _Described(Camel):
    endpoint: str = Field(validation_alias=AliasPath("cluster", "endpoint"))
    authority: str = Field(validation_alias=AliasPath("cluster", "certificateAuthority", "data"))


async def _of_eks(name: str, account: AwsAccount) -> ClusterConnection:
    """Return an EKS connection with a 15-minute token, generated in the same way as by `aws eks get-token`."""
    aws = Aws(account.region, account=account)
    remedy = "check eks and account in IC_KUBERNETES_FILE, and `doctor --iam`"
    try:
        if (own := (await aws.identity()).account) != account.id:
            raise KubeError(f"the credentials are for account {own}, not {account.id}", remedy)
        described = await aws.read(_Described, "eks", "DescribeCluster", {"name": name})
        url = await aws.identity_url({"x-k8s-aws-id": name})
    except AwsError as error:
        raise KubeError(str(error), remedy) from error
    finally:
        aws.close()
    token = base64.urlsafe_b64encode(url.encode()).decode().rstrip("=")
    connection = ClusterConnection(
        host=described.endpoint,
        api_key={"BearerToken": f"Bearer k8s-aws-v1.{token}"},
        ca_cert_data=base64.b64decode(described.authority).decode(),
    )
    connection.if_rejected = "give the IAM role an access entry"
    return connection
