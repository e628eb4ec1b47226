set -eu
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
name=incident-commander-probe

main() {
  [ "$(id -u)" = 0 ] || fail "This script must run as root."
  if [ -d "$state/actions" ]; then
    # The probe holds this lock during an action. Keeping it also stops a new action from starting.
    exec 9<"$state/actions"
    flock -n 9 || fail "An action is running on this host, so nothing was removed. Try again when it has ended."
  fi
  remove_timer
  rm -f "$probe" "$policy.suggested"
  remove_ssh_user
  rm -rf "$state" "$spare"
  echo "The probe is uninstalled. Disconnect this host in Setup, or remove it from the hosts file, or remove its tags."
  [ ! -e "$policy" ] || describe_what_remains
}

fail() {
  echo "$*" >&2
  exit 1
}

remove_timer() {
  units=/etc/systemd/system
  if [ -d /run/systemd/system ] && [ -e "$units/$name.timer" ]; then
    systemctl disable --quiet --now "$name.timer"
    systemctl stop "$name.service"
  fi
  rm -f "/etc/cron.d/$name" "$units/$name.timer" "$units/$name.service"
  [ ! -d /run/systemd/system ] || systemctl daemon-reload
}

remove_ssh_user() {
  rules=/etc/sudoers.d/$name
  [ -e "$rules" ] || return 0
  user=$(sed -n 's/ ALL=(root) NOPASSWD: .* read$//p' "$rules")
  home=/var/lib/$user
  # A user with another home folder was not created by the installation script.
  if [ -n "$user" ] && [ "$(getent passwd "$user" | cut -d: -f6)" = "$home" ]; then
    rm -f "$home/.ssh/authorized_keys"
    userdel "$user" || fail "The user $user could not be deleted. Run this script again when it has logged out."
    for folder in "$home/.ssh" "$home"; do
      [ ! -d "$folder" ] || rmdir --ignore-fail-on-non-empty "$folder"
    done
  fi
  rm "$rules"
}

describe_what_remains() {
  echo "Your policy file $policy was kept."
  if grep -qi '^ *state *[=:]' "$policy"; then
    echo "The state folder that it specifies was also kept. Delete that folder, because it contains copies of configuration files."
  fi
}
