#!/bin/sh
# Usage: wait-for-majority.sh RELEASE DOMAIN PROBE-PORT SECONDS
# The preStop hook. The node keeps voting until the other pods are a majority without it, for at most SECONDS.
# A rolling update ignores the disruption budget, and deletes a pod even while one with a lower number is down.
set -eu
release=$1
domain=$2
port=$3
deadline=$(($(date +%s) + $4))

is_ready() { curl --silent --fail --noproxy '*' --max-time 2 --output /dev/null "http://$1.$domain:$port/readyz"; }

own_failures=0
while [ "$(date +%s)" -lt "$deadline" ]; do
    # The number is in a file so that scaling restarts no pod. Fewer than three voters never have one to spare.
    replicas=$(cat /run/jettra/chart/replicas)
    [ "$replicas" -ge 3 ] || exit 0

    ready=0
    for ordinal in $(seq 0 $((replicas - 1))); do
        if [ "$release-$ordinal" != "$POD_NAME" ] && is_ready "$release-$ordinal"; then
            ready=$((ready + 1))
        fi
    done
    [ "$ready" -le $((replicas / 2)) ] || exit 0

    # A node that stays unready for longer than an election protects nothing. Its name also disappears at an uninstall.
    if is_ready "$POD_NAME"; then own_failures=0; else own_failures=$((own_failures + 1)); fi
    [ "$own_failures" -lt 4 ] || exit 0
    sleep 1
done

# Kubernetes records the output of a failed hook as an event, and then stops the node.
echo "stopping $POD_NAME although the other pods are not a majority" >&2
exit 1
