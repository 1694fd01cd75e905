# shellcheck shell=bash disable=SC2034,SC2154 # common.sh shares its variables
# The image under Docker, with the commands of the manual.

has_three_voters() { [ "$(api /api/cluster | jq .quorum.active)" = 3 ]; }

check_docker() {
    say "load the image"
    systemctl enable --now docker
    docker load --quiet --input /mnt/image.tar
    expect 10001 "$(docker image inspect --format '{{.Config.User}}' "$image")"

    say "without a password, the manual's node rejects clients outside its container"
    env --unset JETTRA_ADMIN_PASSWORD sh -ec "$(manual_line 'docker run')"
    eventually curl --fail "$url/readyz"
    expect 403 "$(anonymous_status)"
    docker exec jettra jettra-shell -c whoami
    docker rm --force jettra
    docker volume rm jettra

    say "with a password, it serves the administrator on both ports"
    sh -ec "$(manual_line 'docker run')"
    write_document
    expect 401 "$(anonymous_status)"
    expect_mongodb 27017
}

check_docker_after_reboot() {
    say "the container runs after a reboot"
    expect_document

    check_remedies
    check_other_user
    check_compose
    systemctl disable --now docker.socket docker containerd
}

# Docker accepts a connection even if nothing listens in the container, so this sends `{isMaster: 1}` as an OP_QUERY.
expect_mongodb() {
    local connection
    exec {connection}<>"/dev/tcp/127.0.0.1/$1"
    # shellcheck disable=SC2016
    printf '\x3a\0\0\0\x01\0\0\0\0\0\0\0\xd4\x07\0\0\0\0\0\0admin.$cmd\0\0\0\0\0\x01\0\0\0\x13\0\0\0\x10isMaster\0\x01\0\0\0\0' \
        >&"$connection"
    timeout 60 grep --quiet --null-data maxWireVersion <&"$connection"
    exec {connection}>&-
}

check_remedies() {
    say "the runbook's remedies"
    local backup line
    backup=$(api /api/backup --request POST | jq --raw-output .file)
    apply_remedy 'Read the log' container >/dev/null 2>&1
    apply_remedy Stop container
    expect 0 "$(docker inspect --format '{{.State.ExitCode}}' jettra)"
    apply_remedy Repair container
    apply_remedy 'Plan a recovery' container
    apply_remedy 'Move the data aside' container
    apply_remedy Restore container "/data/jettra.old/backups/$backup"

    docker rm jettra
    line=$(manual_line 'docker run')
    sh -ec "${line/ -d / -d -e JETTRA_DISTRIBUTED=true -e JETTRA_NODE_ID=node1 }"
    expect_document
    docker rm --force jettra
    docker volume rm jettra
}

# Unlike Podman, Docker gives a new volume the owner and the mode that /data has in the image.
check_other_user() {
    say "another user id and a read-only root"
    local line
    line=$(manual_line 'docker run')
    sh -ec "${line/ -d / -d --user 1234:1234 --read-only -e TMPDIR=/data }"
    write_document
    expect '1234 700' "$(stat --format '%u %a' /var/lib/docker/volumes/jettra/_data/jettra)"
    docker rm --force jettra
}

check_compose() {
    say "compose.yaml forms a cluster from the loaded image"
    export JETTRA_CLUSTER_SECRET=0123456789abcdef0123456789abcdef
    # The timeout allows for a guest without KVM.
    export COMPOSE_HTTP_TIMEOUT=900
    docker-compose --ansi never --file /mnt/compose.yaml up --detach
    eventually has_three_voters
    write_document
    url=http://127.0.0.1:8082 expect_document
    expect_mongodb 27082
    docker-compose --ansi never --file /mnt/compose.yaml down --volumes
}
