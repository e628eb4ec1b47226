#!/bin/sh
# Notes the new image for the next deployment, and tells the node exporter when that last worked.
set -e
cd /srv/deployments
echo "$1:$2" >>waiting.txt
echo "deploy_hook_last_success_timestamp_seconds $(date +%s)" >hook.$$
mv hook.$$ hook.prom
