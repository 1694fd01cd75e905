# shellcheck shell=bash disable=SC2034 # The checks read the variables
# Helpers of the checks that run in the guest.

export JETTRA_ADMIN_PASSWORD='correct horse'
image=$(grep -o 'localhost/jettradb:[0-9.]*' /mnt/compose.yaml)
url=http://127.0.0.1:8080
# curl's arguments for the node under test.
credentials=(--user "admin:$JETTRA_ADMIN_PASSWORD")

say() { printf -- '-- %s (%d s)\n' "$*" "$SECONDS"; }

# expect EXPECTED ACTUAL
expect() {
    [ "$1" = "$2" ] || { echo "expected '$1', but got '$2'" >&2; return 1; }
}

# eventually COMMAND...
# The limit allows for a guest without KVM on a busy machine.
eventually() {
    local deadline=$((SECONDS + 600))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*" >&2; "$@"; return; }
        sleep 2
    done
}

# api PATH CURL_ARGUMENT...
api() { curl --silent --show-error --fail-with-body --max-time 600 "${credentials[@]}" "$url$1" "${@:2}"; }

# Prints the HTTP status of a request without credentials.
anonymous_status() { curl --silent --output /dev/null --write-out '%{http_code}' "$url/api/dbs"; }

write_document() {
    eventually api /api/dbs --data '{"name": "shop"}'
    api '/api/docs?db=shop&col=users' --data '[{"_id": "ada"}]' >/dev/null
}

expect_document() {
    eventually api '/api/count?db=shop&col=users'
    expect 1 "$(api '/api/count?db=shop&col=users' | jq .count)"
}

# manual_line PREFIX
# Prints the line of the installation page that starts with PREFIX.
manual_line() { grep --max-count 1 "^$1" /mnt/guest/manual.txt; }

# remedy STEP service|container
# Prints a command from the runbook's tables.
remedy() {
    local column=2
    [ "$2" = service ] || column=4
    grep --max-count 1 "^| $1 | " /mnt/guest/manual.txt | cut --delimiter '`' --fields "$column"
}

# apply_remedy STEP service|container [SOURCE]
apply_remedy() {
    local command
    command=$(remedy "$1" "$2")
    echo "\$ $command"
    sh -ec "${command/SOURCE/${3:-}}"
}
