#!/bin/sh
# The hook before an upgrade or rollback. It fails unless the cluster's members fit REPLICAS pods, and changes nothing.
# RETAINED lists the new pods that already have a volume claim.
set -eu

probe() { curl --silent --noproxy '*' --max-time 5 "$@"; }

reject() {
    echo "$*" >&2
    echo "To skip this check, add --no-hooks." >&2
    if [ "$HOOK" = pre-rollback ]; then
        echo "Helm accepts no upgrade until you repeat this rollback, or roll back to the deployed revision." >&2
    fi
    exit 1
}

# Usage: reject_leaving VERB [POD...]
reject_leaving() {
    verb=$1
    shift
    [ $# -gt 0 ] || return 0
    commands=$(printf 'cluster deregister %s; ' "$@")
    reject "These pods $verb members: $*. The cluster would keep counting their votes." \
        "Before you lower replicas to $REPLICAS, run: kubectl exec -n $NAMESPACE $RELEASE-0 -- jettra-shell -c '${commands%; }'"
}

# Only a ready node is asked, because a removed or emptied one does not know the members.
list_members() {
    for ordinal in $(seq 0 $((REPLICAS - 1))); do
        host=$RELEASE-$ordinal.$DOMAIN
        if probe --fail --output /dev/null "http://$host:$PROBE_PORT/readyz"; then
            jettra-shell --no-discovery --format value -c 'federated nodes' "$SCHEME://$host:$HTTP_PORT"
            return
        fi
    done
    return 1
}

set --
if rows=$(list_members); then
    members=$(echo "$rows" | cut -f 1)
    for ordinal in $(echo "$members" | sed -n "s/^$RELEASE-\([0-9][0-9]*\)\$/\1/p" | sort -rn); do
        [ "$ordinal" -lt "$REPLICAS" ] || set -- "$@" "$RELEASE-$ordinal"
    done
    reject_leaving "are still" "$@"

    for pod in $RETAINED; do
        echo "$members" | grep -qxF "$pod" ||
            reject "$pod is not a member, and a deregistered node cannot rejoin with its old data. Run:" \
                "kubectl delete -n $NAMESPACE pvc data-$pod"
    done
    exit 0
fi

# The password may have been changed since the first start. The probes need none, but only a running pod can respond.
echo "Cannot list the members as admin, so only the pods that have an address are checked."
for ordinal in $(seq $((REPLICAS + 8)) -1 "$REPLICAS"); do
    host=$RELEASE-$ordinal.$DOMAIN
    getent hosts "$host" >/dev/null || continue
    probe "http://$host:$PROBE_PORT/readyz" | grep -qF '[-] member' || set -- "$@" "$RELEASE-$ordinal"
done
reject_leaving "may still be" "$@"
