"""Kubernetes' own API server, controller manager, scheduler and etcd on 127.0.0.1, with a stand-in for the kubelets."""

import json
import os
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import httpx
import pytest

from tests import http_client
from tests.running import REPOSITORY, ProcessGroup, free_port

from .kubelet import Kubelet

PROGRAMS = REPOSITORY / ".data/kubernetes/bin"
ADMIN = "the-administrator-of-this-test"
SECONDS = 180
CONTROLLERS = (
    "deployment,replicaset,statefulset,daemonset,job,serviceaccount,resourcequota,persistentvolume-binder,endpoint,"
    "endpointslice,nodelifecycle,serviceaccount-token"
)


@dataclass
class ControlPlane:
    """A running cluster, as its administrator uses it."""

    folder: Path
    url: str
    http: httpx.Client
    kubelet: Kubelet
    scheduler: ProcessGroup = field(init=False)

    def kubectl(self, *arguments: str, text: str | None = None) -> str:
        options = [f"--kubeconfig={self.folder / 'admin'}", f"--cache-dir={self.folder / 'cache'}"]
        done = subprocess.run([PROGRAMS / "kubectl", *options, *arguments], input=text, text=True, capture_output=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def kubeconfig(self, path: Path, token: str, url: str = "") -> Path:
        cluster = {"server": url or self.url, "certificate-authority": str(self.folder / "tls.crt")}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        path.write_text(json.dumps(config))
        return path


@contextmanager
def control_plane(folder: Path) -> Iterator[ControlPlane]:
    """Skips the test where the programs are not installed."""
    if not (PROGRAMS / "kube-apiserver").exists():
        pytest.skip("Kubernetes is not installed; run scripts/kubernetes, which needs micromamba")
    certificate = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt "
        "-subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    )
    subprocess.run(certificate.split(), cwd=folder, check=True, capture_output=True)
    (folder / "tokens").write_text(f"{ADMIN},admin,admin,system:masters\n")
    with ExitStack() as stack:

        def start(program: str, options: str) -> ProcessGroup:
            command, env = [PROGRAMS / program, *options.split()], {"PATH": os.defpath, "GOGC": "400"}
            return stack.enter_context(ProcessGroup(command, log=folder / f"{program}.log", cwd=folder, env=env))

        etcd = f"http://127.0.0.1:{free_port()}"
        start(
            "etcd",
            f"--listen-client-urls={etcd} --advertise-client-urls={etcd} --listen-peer-urls=http://127.0.0.1:0 "
            "--initial-advertise-peer-urls=http://127.0.0.1:0 --initial-cluster=default=http://127.0.0.1:0 "
            "--unsafe-no-fsync",
        ).wait_until(lambda: http_client.get(f"{etcd}/health").is_success, SECONDS, "etcd")
        url = f"https://127.0.0.1:{(port := free_port())}"
        server = start(
            "kube-apiserver",
            f"--etcd-servers={etcd} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={port} "
            "--endpoint-reconciler-type=none --tls-cert-file=tls.crt --tls-private-key-file=tls.key --cert-dir=. "
            "--client-ca-file=tls.crt "
            "--token-auth-file=tokens --authorization-mode=RBAC --service-cluster-ip-range=10.0.0.0/16 "
            f"--service-account-issuer={url} --service-account-key-file=tls.crt "
            "--service-account-signing-key-file=tls.key --kubelet-preferred-address-types=InternalIP "
            "--disable-admission-plugins=StorageObjectInUseProtection --enable-aggregator-routing "
            "--enable-priority-and-fairness=false --allow-privileged",
        )
        trusted, headers = ssl.create_default_context(cafile=folder / "tls.crt"), {"Authorization": f"Bearer {ADMIN}"}
        http = stack.enter_context(httpx.Client(base_url=url, verify=trusted, headers=headers, timeout=SECONDS))
        server.wait_until(lambda: http.get("/readyz").is_success, SECONDS, "the API server")
        plane = ControlPlane(folder, url, http, stack.enter_context(Kubelet(http, folder).running()))
        client = (
            f"--kubeconfig={plane.kubeconfig(folder / 'admin', ADMIN)} --secure-port=0 --leader-elect=false "
            "--kube-api-qps=500 --kube-api-burst=500"
        )
        plane.scheduler = start("kube-scheduler", client)
        # The stand-in sends no heartbeats, so a node is ready until a test says otherwise.
        controllers = f"--controllers={CONTROLLERS} --service-account-private-key-file=tls.key"
        start("kube-controller-manager", f"{client} {controllers} --node-monitor-grace-period=24h")
        yield plane
