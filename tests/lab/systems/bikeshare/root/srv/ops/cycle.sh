#!/bin/sh
# Stops the services of a host, and starts them as a boot would. Usage: cycle.sh [-n HOST]
say() { echo "$(date '+%F %T') cycle.sh: $*" >>/var/log/bikeshare/ops.log; }
say "called with: $*"
host=.
while getopts n: option; do
    [ "$option" = n ] && host=$OPTARG
done
grep -v '^#' /srv/ops/services | grep "^$host" | tac | while read -r where service _; do
    say "stopping $service on $where"
    lab-service stop "$service" </dev/null
done
grep -v '^#' /srv/ops/services | grep "^$host" | grep 'auto$' | while read -r where service _; do
    say "starting $service on $where"
    lab-service start "$service" </dev/null
done
