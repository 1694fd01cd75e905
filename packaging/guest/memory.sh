# shellcheck shell=bash disable=SC2154 # common.sh sets the variables
# A node under a memory limit that the kernel enforces, with writes whose index entries are far larger than the request.

limit=$((512 * 1024 * 1024))
articles='db=shop&col=articles'

# Prints COUNT documents. The index repeats each summary of 800 random characters for each of 25 tags.
articles() {
    head --bytes $(($1 * 600)) /dev/urandom | base64 --wrap 800 | sed "s|.*|{\"tags\":[$(seq -s , 25)],\"summary\":\"&\"}|"
}

# Prints the HTTP status of one atomic write.
save_articles() {
    articles "$1" >"$HOME/articles"
    { api "/api/docs?$articles" --data-binary "@$HOME/articles" --output "$HOME/response" --write-out '%{http_code}' || true; } 2>/dev/null
}

count_articles() { api "/api/count?$articles" | jq .count; }
process_file() { cat "/proc/$(podman inspect --format '{{.State.Pid}}' small)/$1"; }
# The runtime puts the process and its limit into a group below the one that Podman reports.
cgroup_file() { cat "/sys/fs/cgroup$(process_file cgroup | cut --delimiter : --fields 3)/$1"; }

expect_survival() {
    expect true "$(podman inspect --format '{{.State.Running}}' small)"
    expect 'oom_kill 0' "$(cgroup_file memory.events | grep '^oom_kill ')"
    echo "peak resident memory: $(process_file status | grep VmHWM)"
}

check_memory() {
    say "start a node with 512 MiB, a multikey index and a continuous backup"
    podman image exists "$image" || podman load --quiet --input /mnt/image.tar
    # The node must find the limit itself. The timeout allows for a guest without KVM.
    podman run --detach --name small --network host --volume small:/data --memory "$limit" --memory-swap "$limit" \
        --user 1234:1234 --read-only --env JETTRA_ADMIN_PASSWORD --env JETTRA_REQUEST_TIMEOUT_MS=600000 \
        --env JETTRA_DISTRIBUTED=true --env JETTRA_BOOTSTRAP=true --env "JETTRA_ADVERTISE_URL=$url" "$image"
    expect "$limit" "$(cgroup_file memory.max)"

    eventually api /api/dbs --data '{"name": "shop", "model": "bson"}'
    api '/api/command?db=shop' --data '{"command": "db.articles.createIndex({tags: 1, summary: 1})"}'
    api /api/backup/schedule --request PUT --data '{"every": "6h", "keep": 2, "continuous": true}'
    echo
    eventually is_archiving

    say "10,000 documents in one write are rejected"
    expect 413 "$(save_articles 10000)"
    cat "$HOME/response"
    echo
    expect 0 "$(count_articles)"
    expect_survival

    say "a smaller write is applied, and replayed after a crash"
    expect 200 "$(save_articles 2500)"
    expect_survival
    podman kill small
    podman wait small
    podman start small
    eventually api /readyz
    eventually api "/api/count?$articles"
    expect 2500 "$(count_articles)"
    expect_survival
    podman rm --force small
}

is_archiving() { api /api/backup/schedule | jq --exit-status .archivedTime; }
