# shellcheck shell=bash disable=SC2034 # The scripts that source this file read the variables
# Sourced by the scripts that accept `--arch`.

# select_architecture NAME
# Sets `arch` to Rust's name, `debian_arch` to that of Debian and OCI, and `conda_arch` to conda's. `arch_suffix`
# separates the build folders of another architecture from those of this machine.
select_architecture() {
    case $1 in
        x86_64) arch=$1 debian_arch=amd64 conda_arch=linux-64 ;;
        aarch64) arch=$1 debian_arch=arm64 conda_arch=linux-aarch64 ;;
        *) echo "${0##*/}: unsupported architecture '$1'; choose x86_64 or aarch64" >&2; exit 2 ;;
    esac
    arch_suffix=
    is_native || arch_suffix=-$arch
}

is_native() { [ "$arch" = "$(uname -m)" ]; }

# For scripts that run programs inside a root file system of the selected architecture.
require_emulation() {
    is_native || grep -qs '^flags:.*F' "/proc/sys/fs/binfmt_misc/qemu-$arch" || {
        echo "${0##*/}: this machine cannot run $arch programs; install qemu-user-static and binfmt-support" >&2
        exit 1
    }
}
