"""Reads logs from the files and systemd units that the topology file lists."""
