# shellcheck shell=bash disable=SC2034,SC2154 # common.sh shares its variables
# The Debian package under systemd. The node stays in protected mode, in which root needs no credentials.

credentials=()
data=/var/lib/jettra
link=/etc/systemd/system/multi-user.target.wants/jettra.service

property() { systemctl show --value --property "$1" jettra; }
has_restarted() { [ "$(property NRestarts)" -ge "$1" ]; }
install_package() { dpkg --force-confold --install "/mnt/$1.deb" >/dev/null; }
running_version() { api /api/cluster | jq --raw-output .version; }

check_package() {
    say "install 0.7.0"
    install_package old
    printf '%s\n' JETTRA_DISTRIBUTED=true JETTRA_BOOTSTRAP=true JETTRA_NODE_ID=node1 "JETTRA_ADVERTISE_URL=$url" \
        >>/etc/jettra/jettra.env
    systemctl enable --now jettra
    write_document
    expect 0.7.0 "$(running_version)"

    say "an upgrade restarts the node, and keeps its data and configuration"
    install_package new
    expect_document
    expect "${image#*:}" "$(running_version)"
    grep -qx JETTRA_NODE_ID=node1 /etc/jettra/jettra.env
    expect '' "$(systemd-analyze verify jettra.service 2>&1)"
}

check_package_after_reboot() {
    say "the node runs after a reboot, and rejects other local users"
    expect_document
    expect 403 "$(setpriv --reuid nobody curl --silent --output /dev/null --write-out '%{http_code}' "$url/api/dbs")"

    check_retries
    check_remedies
    check_removal
    check_purge
    check_fresh_installation
}

check_retries() {
    say "the service outlasts a missing address"
    echo JETTRA_HOST=192.0.2.1 >>/etc/jettra/jettra.env
    systemctl restart jettra
    # systemd's default limit is five starts.
    eventually has_restarted 7
    journalctl --unit jettra | grep 'status=2/' >/dev/null

    ip address add 192.0.2.1/32 dev lo
    eventually curl --fail --noproxy '*' http://192.0.2.1:8080/livez
    sed -i '/^JETTRA_HOST=/d' /etc/jettra/jettra.env
    systemctl restart jettra
    expect_document
}

check_remedies() {
    say "the runbook's remedies, with certificates and a backup volume"
    jettra-server certs db1 127.0.0.1 >/dev/null
    cp certs/127.0.0.1/* certs/db1/
    sed -n 's/^sudo \(install .*\)/\1/p' /mnt/guest/manual.txt | sh -e
    echo JETTRA_TLS_CERT=/etc/jettra/tls/cert.pem >>/etc/jettra/jettra.env
    sed -i 's|^JETTRA_ADVERTISE_URL=http:|JETTRA_ADVERTISE_URL=https:|' /etc/jettra/jettra.env

    local backup
    backup=$(api /api/backup --request POST | jq --raw-output .file)
    apply_remedy 'Read the log' service >/dev/null
    apply_remedy Stop service
    apply_remedy Repair service
    apply_remedy 'Plan a recovery' service
    apply_remedy 'Move the data aside' service
    apply_remedy Restore service "$data.old/backups/$backup"
    apply_remedy Start service

    url=https://127.0.0.1:8080 credentials=(--cacert certs/ca.pem)
    expect_document
}

check_removal() {
    say "a removal stops the node, and leaves the service enabled"
    dpkg --remove jettradb >/dev/null
    expect inactive "$(property ActiveState)"
    install_package new
    expect enabled "$(property UnitFileState)"
    expect inactive "$(property ActiveState)"
    systemctl start jettra
    expect_document
}

# Tries the purge for several layouts without a reinstallation. Outside dpkg, it leaves the service enabled.
purge_script() { "$HOME/postrm" purge; }

check_purge() {
    cp /var/lib/dpkg/info/jettradb.postrm "$HOME/postrm"

    say "policy-rc.d keeps the node running, and a purge then deletes nothing"
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
    /var/lib/dpkg/info/jettradb.prerm remove
    rm /usr/sbin/policy-rc.d
    expect active "$(property ActiveState)"
    purge_script
    test -f "$data/node.json"

    say "a purge enters no mount, not even one of the same file system"
    systemctl stop jettra
    local mounted files
    files=$(find "$data" | sort)
    for mounted in "$data" "$data/log" "$data"/state/*/; do
        mount --bind "$mounted" "$mounted"
        purge_script
        umount "$mounted"
        expect "$files" "$(find "$data" | sort)"
    done

    say "a purge keeps backups and certificates"
    install -d -o jettra "$data/backups" "$data/weekly"
    mount -t tmpfs -o "uid=$(id -u jettra),mode=700" tmpfs "$data/backups"
    systemctl start jettra
    expect_document
    local backup
    backup=$(api /api/backup --request POST | jq --raw-output .file)
    cp "$data/backups/$backup" "$data/weekly/"

    dpkg --purge jettradb
    expect "backups backups/$backup weekly weekly/$backup" "$(find "$data" -mindepth 1 -printf '%P\n' | sort | xargs)"
    expect jettra "$(stat --format %G /etc/jettra/tls/key.pem)"
    test ! -e /etc/jettra/jettra.env
    test ! -L "$link"

    umount "$data/backups"
    rm -r "$data" "$data.old" /etc/jettra
    deluser --system --quiet jettra
}

check_fresh_installation() {
    say "a new installation waits to be enabled, and a purge leaves nothing of it"
    install_package new
    expect '' "$(dpkg --verify jettradb)"
    expect disabled "$(property UnitFileState)"
    expect inactive "$(property ActiveState)"

    url=http://127.0.0.1:8080 credentials=()
    systemctl enable --now jettra
    write_document

    dpkg --purge jettradb
    test ! -e "$data"
    test ! -e /etc/jettra
    test ! -L "$link"
    expect '' "$(getent passwd jettra || true)"
}
