"""Prepares a private host with systemd for real container runtimes, with images that are made on the spot."""

from .private_host import PrivateHost, require_programs, wait_until

USER, USER_ID = "dev", 1000
SECRET = "hunter2-in-the-environment"
RUN_OPTIONS = f"--detach --cap-drop=all --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 --env PASSWORD={SECRET}"
"""The host has neither all capabilities nor the right to raise limits."""

_PREPARE = """
mkdir -p /dev/net /etc/containers /image/bin /image/tmp
mknod -m 666 /dev/net/tun c 10 200
mkdir -p /run/covered/proc
mount -t proc proc /run/covered/proc
mount --bind /run/covered/proc/sys/net /proc/sys/net  # These settings belong to the host's own network.
mount -t tmpfs -o ro tmpfs /run/covered  # A user namespace can mount /proc only while a complete one is mounted.
mount --make-rshared /
cp /bin/busybox /image/bin
for name in sh httpd nc sleep tail head; do ln -s busybox /image/bin/$name; done
for version in 1 2; do echo $version >/image/version; tar -C /image -cf /opt/shop-$version.tar .; done
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >/etc/containers/policy.json
printf '%s\\n' [storage] 'driver = "vfs"' 'graphroot = "/var/lib/containers/storage"' \\
  'runroot = "/run/containers/storage"' >/etc/containers/storage.conf
touch /etc/resolv.conf
"""
_USER_MANAGER = f"""
echo '{USER}:x:{USER_ID}:{USER_ID}::/home/{USER}:/bin/sh' >>/etc/passwd
echo '{USER}:x:{USER_ID}:' >>/etc/group
install -d -o {USER} -g {USER} -m 700 /home/{USER} /run/user/{USER_ID}
mount -t tmpfs -o mode=755 tmpfs /usr/lib/systemd/user
printf '[Unit]\\n' | tee /usr/lib/systemd/user/default.target >/usr/lib/systemd/user/basic.target
cat >/etc/systemd/system/user@.service <<END
[Service]
User=%i
Type=notify
Slice=user-%i.slice
Delegate=yes
Environment=XDG_RUNTIME_DIR=/run/user/%i
ExecStart=/usr/lib/systemd/systemd --user
END
systemctl daemon-reload
systemctl start user@{USER_ID}
"""


def start_user_manager(host: PrivateHost) -> None:
    """Add the user `dev`, and start the systemd that runs that user's units."""
    host.run(f"mkdir -p /etc/systemd/system\n{_USER_MANAGER}")


def run_as_user(host: PrivateHost, script: str) -> str:
    variables = f"HOME=/home/{USER} XDG_RUNTIME_DIR=/run/user/{USER_ID}"
    return host.run(f"setpriv --reuid={USER} --regid={USER} --clear-groups env {variables} sh -e", script)


def prepare_podman(host: PrivateHost, cgroup_manager: str = "systemd") -> None:
    """Give Podman the images localhost/shop:1 and localhost/shop:2, which hold BusyBox."""
    require_programs("podman", "runc", "busybox")
    host.run(_PREPARE)
    engine = f'cgroup_manager = "{cgroup_manager}"\nruntime = "runc"\n'
    host.write("/etc/containers/containers.conf", f"[containers]\ndefault_sysctls = []\n[engine]\n{engine}")
    host.run("for version in 1 2; do podman import --quiet /opt/shop-$version.tar localhost/shop:$version; done")


def start_docker(host: PrivateHost, cgroup_driver: str = "systemd") -> None:
    """Start a Docker engine with the images shop:1 and shop:2, which hold BusyBox."""
    require_programs("dockerd", "busybox")
    host.run(_PREPARE)
    options = f"--storage-driver=vfs --iptables=false --exec-opt native.cgroupdriver={cgroup_driver}"
    host.run(f"echo docker:x:900: >>/etc/group; systemd-run --unit=docker -p Delegate=yes dockerd {options}")
    wait_until(lambda: host.run("docker version >/dev/null && echo ready", check=False))
    host.run("for version in 1 2; do docker import /opt/shop-$version.tar shop:$version; done")


def start_containerd(host: PrivateHost) -> None:
    """Start containerd. The folder /image holds BusyBox."""
    require_programs("containerd", "busybox")
    host.run(f"{_PREPARE}\nsystemd-run --unit=containerd -p Delegate=yes containerd")
    wait_until(lambda: host.run("ctr version >/dev/null && echo ready", check=False))
