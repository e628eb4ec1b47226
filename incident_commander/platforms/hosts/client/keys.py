"""Reads SSH keys. A public key is always returned as its type and its base64 text, without a comment."""

from itertools import pairwise
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

MAX_KEY_FILE_BYTES = 65_536
"""Several times the size of the largest RSA key that OpenSSH accepts."""
_KEY_TYPES = ("ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521")


def parse_public_key(line: str) -> str:
    """Return the key in a line of a .pub file, of known_hosts or of `ssh-keyscan`. Raises ValueError if it has none."""
    keys = [f"{kind} {text}" for kind, text in pairwise(line.split()) if kind in _KEY_TYPES]
    problem = "this is not one public key; copy the line in /etc/ssh/ssh_host_ed25519_key.pub on the host"
    if len(keys) != 1:
        raise ValueError(problem)
    try:
        key = serialization.load_ssh_public_key(keys[0].encode())
    except ValueError, UnsupportedAlgorithm:
        raise ValueError(problem) from None
    return key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


def derive_public_key(private_key_file: Path) -> str:
    """Return the public key of a private key. Raises ValueError if the file cannot be used without a passphrase."""
    try:
        with private_key_file.open("rb") as file:
            content = file.read(MAX_KEY_FILE_BYTES)
    except OSError as error:
        remedy = f"create it with `ssh-keygen -t ed25519 -N '' -f {private_key_file}`, or correct the path"
        raise ValueError(f"{private_key_file} cannot be read: {error.strerror}; {remedy}") from None
    is_openssh = b"BEGIN OPENSSH PRIVATE KEY" in content
    if is_openssh and b"\r\n" in content:
        remedy = f"convert them with `dos2unix {private_key_file}`"
        raise ValueError(f"{private_key_file} has Windows (CRLF) line endings, which ssh cannot read; {remedy}")
    load = serialization.load_ssh_private_key if is_openssh else serialization.load_pem_private_key
    try:
        # Validating an RSA key takes a third of a second, and only ssh signs with it.
        key = load(content, None, unsafe_skip_rsa_key_validation=True)
        return key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    except TypeError, ValueError, UnsupportedAlgorithm:
        raise ValueError(f"{private_key_file} is not a private SSH key without a passphrase") from None
