# shellcheck shell=bash disable=SC2154 # .ci/long sets `seed` and `target`
# The steps of .ci/long. The step NAME:PART is the function step_NAME with the argument PART, and can call every function
# here but another step. .ci/long-inputs.sh lists the steps and their inputs.

# Every step that needs a test server uses this one, which .ci/run builds too.
build() {
    tests/build
    export JETTRA_SERVER=${JETTRA_SERVER:-$target/optimized/debug/jettra-server}
}

# soak SUITE ARGUMENT...
soak() { tests/run "$1" --ignored --nocapture "${@:2}"; }

# without_manual COMMAND...
# Runs Rust tests, except those that read the manual or run its examples. .ci/run has these.
without_manual() {
    local names=(
        manual:: reference:: conventions:: client::examples:: golden::guide:: the_reference_page_is_current
        the_examples_of_the_guide_run every_report_of_the_manual the_manual_leads only_unknown_variables_get_a_warning
        every_method_and_operator_of_the_reference the_manual_names_every the_guide_shows_the_example
    )
    "$@" "${names[@]/#/--skip=}"
}

# use_tools NAME PACKAGE...
use_tools() { PATH=$(.ci/conda-tools "$@"):$PATH; }

use_mongodb() { use_tools references mongodb=7.0 mongo-tools python=3.11 pymongo; }
use_cargo_deny() { use_tools cargo-deny cargo-deny=0.19; }

use_rclone() {
    RCLONE=$(.ci/find-rclone)
    export RCLONE
}

as_root() {
    if [ "$EUID" -eq 0 ]; then "$@"; else sudo -E env PATH="$PATH:/usr/sbin" "$@"; fi
}

step_dependencies() {
    use_cargo_deny
    cargo deny --locked check licenses bans sources
}

# Needs the RustSec database from GitHub.
step_advisories() {
    use_cargo_deny
    timeout 600 cargo deny --locked check advisories
}

step_rustdoc() { RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked --lib --bin jettra-shell; }

step_properties() {
    export PROPTEST_THOROUGH=1
    without_manual cargo test --workspace --locked --lib --bins --
    tests/run faults checks::
    tests/run shell scripting::parameters::
}

step_tree() { cargo test --workspace --locked --lib -- --ignored --nocapture soak_tree_histories; }

step_apply_fuzz() {
    export JETTRA_FUZZ_SEED=$seed JETTRA_FUZZ_SECONDS=${JETTRA_FUZZ_SECONDS:-1800}
    cargo test --workspace --locked --lib -- --ignored --nocapture soak_generated_entries
}

step_simulation() { soak simulation campaign::soak_explore; }
step_determinism() { soak simulation campaign::determinism::soak_; }

# One test at a time: some of them compare latencies.
step_system_soak() { soak system --test-threads=1 soak_ --skip soak_released --skip soak_unattended; }

step_shell_soak() { soak shell soak_; }

step_service_soak() {
    build
    tests/outside/run --ignored --nocapture soak_
}

step_unattended() {
    use_rclone
    soak system soak_unattended
}

# Checking every write and sync takes hours.
step_power_soak() {
    TESTS_NEED_ROOT=1 POWER_EVERY=${POWER_EVERY:-25} soak power --test-threads=1 soak_ --skip planted::
}

fault_run() {
    use_rclone
    export FAULTS_ENVIRONMENT=$1 FAULTS_MINUTES=${FAULTS_MINUTES:-10}
    export FAULTS_NEXT_PROGRAM=$target/optimized/debug/examples/next_level

    # Some faults occur only with half of the seeds, so each environment derives its own.
    FAULTS_SEED=$((FAULTS_SEED + $(cksum <<<"$1" | cut -d ' ' -f 1)))
    TESTS_NEED_ROOT=1 soak faults --exact soak_run
}

step_faults() { fault_run "$1"; }

step_sled() {
    export JETTRA_TEST_ENGINE=sled
    if [ "$1" = system ]; then without_manual tests/run system; else fault_run local; fi
}

step_degraded() {
    [ "$1" != drivers ] || use_mongodb
    tests/degraded/run "$1"
}

step_bit_flips() { TESTS_NEED_ROOT=1 soak faults --exact soak_bit_flips; }

step_injected_bugs() {
    [ "$1" = simulation ] || export TESTS_NEED_ROOT=1
    soak "$1" planted::
}

step_replay_gates() { cargo test --workspace --locked --lib -- --ignored soak_removing_any_gate; }

step_fuzz() { fuzz/run "${FUZZ_SECONDS:-60}"; }

# Only builds: benchmarks need a quiet machine.
step_bench() { cargo build --locked --manifest-path bench/Cargo.toml --target-dir "$target/bench"; }

step_rolling_upgrade() { soak system --test-threads=2 soak_released; }

step_install() { packaging/test-install --quick --system; }

step_artifacts() { packaging/release --fast; }

# The tests look for the programs one folder above their own executable.
step_shipped() {
    local shipped=$target/ship/tested
    packaging/build
    tests/build system

    rm -rf "$shipped"
    mkdir -p "$shipped/optimized"
    cp -al "$target/optimized/debug" "$shipped/optimized/debug"
    ln -f "$target"/ship/programs/* "$shipped/optimized/debug/"
    CARGO_TARGET_DIR=$shipped without_manual tests/run --no-build system
}

step_guest() {
    local old_server
    .ci/prerequisites qemu-system-x86 e2fsprogs
    old_server=$(tests/released/build 8e58ecf0)
    packaging/release --fast
    as_root packaging/test-guest "$target/ship/artifacts" "$target/ship/base.tar" "$old_server"
}

step_deployment() {
    .ci/prerequisites prometheus python3-yaml
    use_tools kubernetes kubernetes-helm=4.2 kubernetes-server=1.34 kubernetes-client=1.34 etcd
    build
    as_root tests/deployment/run "$JETTRA_SERVER"
}

step_platforms() {
    case $1 in
        aarch64) .ci/prerequisites gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user ;;
        portable) .ci/prerequisites lsof ;;
        windows) .ci/prerequisites gcc-mingw-w64-x86-64 nasm wine wine64 ;;
    esac
    [[ $1 == macos || $1 == portable ]] || build
    if [ "$1" = portable ]; then without_manual tests/platforms/run portable; else tests/platforms/run "$1"; fi
}

step_differential() {
    use_mongodb
    build

    local script status=0
    for script in sql sql_windows sql_nested mongo mongo_{series,search,shapes,collations,collections}; do
        python3 "tests/differential/$script.py" --seed "$seed" --server "$JETTRA_SERVER" || status=1
    done

    use_tools sql postgresql=17 python=3.11 psycopg
    python3 tests/differential/sql_postgresql.py --seed "$seed" --server "$JETTRA_SERVER" || status=1
    return "$status"
}

step_released() {
    use_mongodb
    build
    python3 tests/differential/released.py --seed "$seed" --server "$JETTRA_SERVER"
}

step_openapi() {
    build
    tests/openapi/run
}

step_mongodb() {
    use_mongodb
    build
    tests/mongodb/run --seed "$seed" pymongo mongoose mongosh restarts tools differential recognizers
}

step_mongodb_applications() {
    build
    tests/applications/run
}

# The feature changes dependencies that the server shares, so only the shell's targets are selected.
step_migrate_tests() {
    cargo build --workspace --locked
    without_manual cargo test --workspace --locked --features jettra-shell/migrate --bin jettra-shell --test migrate --
}

# Uses the shipped programs, and so shares its build with `artifacts`.
step_migrate() {
    local programs=$target/ship/programs
    packaging/build

    use_mongodb
    PYTHONPATH=tests/mongodb:tests/differential python3 tests/migrate/live/run.py --seed "$seed" \
        --server "$programs/jettra-server" --shell "$programs/jettra-shell" --megabytes "${MIGRATE_MEGABYTES:-1000}"
}

# Only compares the answers of the application benchmark with those of mongod.
step_application() {
    use_mongodb
    build
    bench/run application --server "$JETTRA_SERVER" --documents 4000 --seconds 0
}
