"""The registry's users: build runners push images, and cluster nodes pull them, with the requests that Docker sends."""

import base64
import contextlib
import hashlib
import http.client
import json
import random
import ssl
import sys
import threading
import time

HOST = "registry.corp.example"
TLS = ssl.create_default_context(cafile="/etc/haproxy/registry.crt")
MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
CONFIG = "application/vnd.docker.container.image.v1+json"
LAYER = "application/vnd.docker.image.rootfs.diff.tar.gzip"
REPOSITORIES = ("shop/api", "shop/web", "data/etl")
SECONDS_BETWEEN_PULLS = 3
SECONDS_BETWEEN_PUSHES = 18


class Refused(Exception):
    """The registry answered with an error."""


class Client:
    def __init__(self, user, machine, agent="docker/24.0.7"):
        self.connection = http.client.HTTPSConnection(
            HOST, timeout=40, context=TLS, source_address=(f"10.80.1.{machine}", 0)
        )
        login = base64.b64encode(f"{user}:example-{user}".encode()).decode()
        self.headers = {"Authorization": f"Basic {login}", "User-Agent": agent, "Accept": MANIFEST}

    def send(self, method, path, body=None, kind="application/octet-stream", allowed=()):
        headers = self.headers | ({"Content-Type": kind} if body else {})
        self.connection.request(method, path.removeprefix(f"https://{HOST}"), body, headers)
        response = self.connection.getresponse()
        response.body = response.read()
        if response.status >= 400 and response.status not in allowed:
            raise Refused(f"{method} {path}: {response.status}")
        return response

    def upload(self, repository, content, kind):
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
        if self.send("HEAD", f"/v2/{repository}/blobs/{digest}", allowed=(404,)).status == 404:
            place = self.send("POST", f"/v2/{repository}/blobs/uploads/").headers["Location"]
            place = self.send("PATCH", place, content).headers["Location"]
            self.send("PUT", f"{place}&digest={digest}")
        return {"mediaType": kind, "size": len(content), "digest": digest}

    def push(self, repository, tag):
        base = random.Random(repository).randbytes(200_000)
        layers = [self.upload(repository, each, LAYER) for each in (base, random.randbytes(400_000))]
        config = self.upload(repository, b'{"architecture": "amd64", "os": "linux"}', CONFIG)
        manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": layers}
        self.send("PUT", f"/v2/{repository}/manifests/{tag}", json.dumps(manifest).encode(), MANIFEST)

    def pull(self, repository, tag):
        """Fetch the manifest, and the layers that the node does not have yet."""
        manifest = json.loads(self.send("GET", f"/v2/{repository}/manifests/{tag}").body)
        for layer in manifest["layers"][random.choice((0, 1, 1, 2)) :]:
            self.send("GET", f"/v2/{repository}/blobs/{layer['digest']}")


def attempt(user, machines, action, tag, tries):
    repository = random.choice(REPOSITORIES)
    for _ in range(tries):
        client = Client(user, random.choice(machines))
        try:
            return action(client, repository, tag)
        except (Refused, OSError, http.client.HTTPException) as error:
            print(time.strftime("%H:%M:%S"), repr(error), flush=True)
        finally:
            client.connection.close()
        time.sleep(5)


def repeat(seconds, *arguments):
    while True:
        threading.Thread(target=attempt, args=arguments, daemon=True).start()
        time.sleep(seconds * random.uniform(0.4, 1.6))


def run():
    pushes = (SECONDS_BETWEEN_PUSHES, "builder", (21, 22), Client.push, "main", 2)
    threading.Thread(target=repeat, args=pushes, daemon=True).start()
    repeat(SECONDS_BETWEEN_PULLS, "cluster", (31, 32, 33, 34), Client.pull, "main", 1)


def prepare():
    canary()
    for repository in REPOSITORIES:
        Client("builder", 21).push(repository, "main")


def canary():
    Client("builder", 21).push("ops/canary", "1.0")


def retire():
    client = Client("retention", 60, "regctl/0.5.7")
    digest = client.send("HEAD", "/v2/ops/canary/manifests/1.0").headers["Docker-Content-Digest"]
    client.send("DELETE", f"/v2/ops/canary/manifests/{digest}")


def poll():
    for _ in range(2):
        threading.Thread(target=watch).start()


def watch():
    client = Client("image-updater", 77, "image-updater/2.1")
    while True:
        with contextlib.suppress(Refused):
            try:
                client.send("GET", f"/v2/{random.choice(REPOSITORIES)}/tags/list")
            except (OSError, http.client.HTTPException):
                client.connection.close()
        time.sleep(0.06)


{each.__name__: each for each in (run, prepare, canary, retire, poll)}[sys.argv[1]]()
