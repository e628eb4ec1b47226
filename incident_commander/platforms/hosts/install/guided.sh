suggest_policy() {
  echo
  "$probe" suggest || echo "No fixes were allowed. To try again, run: sudo $probe suggest" >&2
}

print_connection_details() {
  sshd -T >"$work/sshd" 2>/dev/null || true # Without its settings, the usual port and files are assumed.
  fingerprint=$(find_fingerprint)
  if [ -z "$fingerprint" ]; then
    echo "This host has no SSH host key yet. Install an SSH server, and run this command again." >&2
    return
  fi
  if grep -Eq '^allow(users|groups) ' "$work/sshd" && ! grep -Eq "^allow(users|groups) $user(@|\$)" "$work/sshd"; then
    printf '\nsshd lets only some users log in. Add %s to AllowUsers or AllowGroups, and reload sshd.\n' "$user"
  fi
  port=$(sed -n 's/^port //p' "$work/sshd" | head -n 1)
  printf '\nEnter one of these addresses in Incident Commander, and compare the fingerprint.\n\n'
  for address in $(list_addresses) "$(uname -n)"; do
    case ${port:-22},$address in
      22,*) echo "  Address:      $address" ;;
      *:*) echo "  Address:      [$address]:$port" ;;
      *) echo "  Address:      $address:$port" ;;
    esac
  done
  echo "  SSH port:     ${port:-22}"
  echo "  Fingerprint:  $fingerprint"
}

# The server asks for the types of key in the same order.
find_fingerprint() {
  files=$(sed -n 's/^hostkey //p' "$work/sshd")
  for type in ED25519 ECDSA RSA; do
    for file in ${files:-/etc/ssh/ssh_host_*_key}; do
      ssh-keygen -l -E sha256 -f "$file" 2>/dev/null | grep "($type)\$" || true
    done
  done | head -n 1 | cut -d' ' -f2
}

list_addresses() {
  if has ip; then
    ip -o address show scope global | grep -Ev '^[0-9]+: (docker|br-|veth|cni|podman|virbr|flannel)| temporary ' |
      sed -n 's|.* inet6\{0,1\} \([0-9a-f.:]*\).*|\1|p' | head -n 4
  else
    hostname -I 2>/dev/null || true
  fi
}
