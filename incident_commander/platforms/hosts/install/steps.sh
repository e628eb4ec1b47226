set -eu
umask 022
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
name=incident-commander-probe
home=/var/lib/$user
# The limits of one sample. They stop a sample that has gone wrong, so they are far above what a usual one needs.
max_memory_mib=512
max_cpu_seconds=25

main() {
  [ "$(id -u)" = 0 ] || fail "This script must run as root."
  find_python
  [ -z "$user" ] || check_ssh_requirements
  work=$(mktemp -d)
  trap 'rm -r "$work"' EXIT
  install_probe
  [ -e "$policy" ] || print_default_policy | put "$policy" 600
  install_timer
  [ -z "$user" ] || install_ssh_user
  "$probe" sample
  echo "The probe is installed. $policy decides what it may read and do."
  for step in $last_steps; do "$step"; done
}

fail() {
  echo "$*" >&2
  exit 1
}

has() {
  command -v "$1" >/dev/null
}

# put PATH MODE: Replace a file with standard input in one step, unless it already has that content.
put() {
  mkdir -p "${1%/*}"
  new=$(mktemp "${1%/*}/.$name.XXXXXX")
  cat >"$new"
  chmod "$2" "$new"
  if [ ! -f "$1" ] || [ "$(sha256sum <"$new")" != "$(sha256sum <"$1")" ]; then echo "Updated $1"; fi
  mv -f "$new" "$1"
  if has restorecon; then restorecon "${1%/*}" "$1"; fi
}

find_python() {
  for python in /usr/bin/python3 /usr/bin/python3.[0-9][0-9] /usr/bin/python3.9; do
    if [ -x "$python" ] && "$python" -I -c 'import sys; sys.exit(sys.version_info < (3, 9))'; then return; fi
  done
  fail "The probe needs Python 3.9 or newer in /usr/bin. Install it, and run this script again."
}

check_ssh_requirements() {
  for program in sudo visudo useradd; do
    has "$program" || fail "Access with SSH needs $program. Install it, and run this script again."
  done
  present_home=$(getent passwd "$user" | cut -d: -f6)
  if [ "${present_home:-$home}" != "$home" ] || { [ -e "$home" ] && [ "$(stat -c %u "$home")" != 0 ]; }; then
    fail "The user $user or the folder $home has another purpose here. Choose another user in the hosts file."
  fi
}

install_probe() {
  if [ -n "$probe_url" ]; then download_probe; else print_probe; fi >"$work/probe"
  if [ "$(sha256sum <"$work/probe")" != "$probe_sha256  -" ]; then
    fail "The probe does not have the SHA-256 checksum $probe_sha256, so nothing was installed."
  fi
  sed "1s|.*|#!$python -I|" "$work/probe" | put "$probe" 755
}

download_probe() {
  "$python" -I - "$probe_url" <<'END' || fail "The probe could not be downloaded, so nothing was installed."
import sys, urllib.request
try:
    sys.stdout.buffer.write(urllib.request.urlopen(sys.argv[1], timeout=30).read(10_000_000))
except OSError as error:
    sys.exit(str(error))
END
}

install_timer() {
  if [ -d /run/systemd/system ]; then
    install_systemd_timer
  elif has cron || has crond; then
    echo "* * * * * root ulimit -d $((max_memory_mib * 1024)); ulimit -t $max_cpu_seconds; nice -n 10 $probe sample >/dev/null 2>&1" |
      put "/etc/cron.d/$name" 644
  else
    echo "This host has neither systemd nor cron. Arrange for root to run '$probe sample' every minute." >&2
  fi
}

install_systemd_timer() {
  # The unit has no sandbox, because the probe must see the host's own processes, mounts and network.
  put "/etc/systemd/system/$name.service" 644 <<END
[Unit]
Description=Record this host's state for Incident Commander

[Service]
Type=oneshot
ExecStart=$probe sample
TimeoutStartSec=50
MemoryMax=${max_memory_mib}M
CPUQuota=50%
LimitCPU=$max_cpu_seconds
TasksMax=128
Nice=10
IOSchedulingClass=best-effort
IOSchedulingPriority=7
SyslogLevel=warning
LogLevelMax=notice
END
  put "/etc/systemd/system/$name.timer" 644 <<END
[Unit]
Description=Record this host's state for Incident Commander every minute

[Timer]
OnActiveSec=1min
OnUnitActiveSec=1min
AccuracySec=1s

[Install]
WantedBy=timers.target
END
  rm -f "/etc/cron.d/$name"
  systemctl daemon-reload
  systemctl enable --quiet --now "$name.timer"
}

install_ssh_user() {
  # The user has no password. Its home belongs to root, so it cannot change its own keys.
  [ -n "$present_home" ] || useradd --system --no-create-home --home-dir "$home" --shell /bin/sh --password '*' "$user"
  if grep -qs '^Defaults.*requiretty' /etc/sudoers; then echo "Defaults:$user !requiretty" >"$work/sudoers"; fi
  allow_key read "$read_key"
  [ -z "$act_key" ] || allow_key act "$act_key"
  visudo -cqf "$work/sudoers"
  put "/etc/sudoers.d/$name" 440 <"$work/sudoers"
  put "$home/.ssh/authorized_keys" 644 <"$work/authorized_keys"
}

# allow_key MODE KEY: Let a key run the probe in one mode, and nothing else.
allow_key() {
  echo "$user ALL=(root) NOPASSWD: $probe $1" >>"$work/sudoers"
  echo "restrict,command=\"sudo -n $probe $1\" $2" >>"$work/authorized_keys"
}

print_hosts_file_entry() {
  for file in /etc/ssh/ssh_host_ed25519_key.pub /etc/ssh/ssh_host_ecdsa_key.pub /etc/ssh/ssh_host_rsa_key.pub; do
    if [ -f "$file" ]; then
      printf 'Add this to the hosts file:\n\n[hosts."%s"]\nhost_key = "%s"\n' "$(uname -n)" "$(cut -d' ' -f1,2 "$file")"
      return
    fi
  done
  echo "This host has no SSH host key yet. Install an SSH server, and add the host's key to the hosts file." >&2
}
