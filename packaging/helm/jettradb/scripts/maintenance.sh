#!/bin/sh
# The init container. It keeps the node from starting while its pod is listed in the value `maintenance`.
set -eu

# The first process of a container ignores signals that have no handler.
trap 'exit 143' TERM

is_listed() { grep -qxF "$POD_NAME" /run/jettra/chart/maintenance; }

if is_listed; then
    echo "$POD_NAME is in maintenance, and its node is stopped. The data directory is /var/lib/jettra."
    echo "Run commands with: kubectl exec -it $POD_NAME -c maintenance -- bash"
fi
while is_listed; do
    sleep 1
done
