#!/bin/sh
# Installs the settings of one of our own programs from /srv/ops/config, and restarts it.
set -e
cp -u "/srv/ops/config/$1.ini" /etc/bikeshare/
lab-service restart "$1"
echo "$(date '+%F %T') push-config.sh: pushed $1.ini${2:+ ($2)}" >>/var/log/bikeshare/ops.log
