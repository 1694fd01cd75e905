# shellcheck shell=bash disable=SC2154 # common.sh sets the variables
# The image under Podman, as a hardened installation runs it.

check_podman() {
    say "load the image"
    podman image exists "$image" || podman load --quiet --input /mnt/image.tar

    say "another user id, a read-only root and no capabilities"
    podman run --detach --name jettra --network host --volume jettra:/data --user 1234:1234 --cap-drop all \
        --read-only --read-only-tmpfs=false --env TMPDIR=/data --env JETTRA_ADMIN_PASSWORD "$image"
    write_document
    expect 401 "$(anonymous_status)"
    expect '1234 700' "$(podman exec jettra stat --format '%u %a' /data/jettra)"
    expect ro "$(podman exec jettra findmnt --noheadings --output VFS-OPTIONS / | cut --delimiter , --fields 1)"

    say "a backup can be verified there"
    local backup
    backup=$(api /api/backup --request POST | jq --raw-output .file)
    podman exec jettra jettra-server backup verify "/data/jettra/backups/$backup"

    say "the node stops cleanly, and keeps its data"
    podman stop jettra
    expect 0 "$(podman inspect --format '{{.State.ExitCode}}' jettra)"
    podman start jettra
    expect_document
    podman rm --force jettra
}
