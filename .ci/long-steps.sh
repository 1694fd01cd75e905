# shellcheck shell=bash disable=SC2034,SC2154 # .ci/long reads the lists, and sets `seed` and `target`
# The steps of .ci/long and their inputs. The step NAME:PART is the function step_NAME with the argument PART.

fixed_steps=(dependencies rustdoc unattended injected-bugs:{simulation,power,faults} bench rolling-upgrade install artifacts
    guest deployment platforms:{aarch64,macos,portable,windows} released-tests:{system,shell,drivers} mongodb-applications application shell-soak
    shipped)
random_steps=(properties tree simulation determinism system-soak service-soak power-soak
    faults:{local,zones,regions,slow-disks,slow-replica,tight-disks,bucket} sled:{system,faults} bit-flips differential released openapi mongodb
    migrate)
# Their results depend on a corpus or a database outside the checkout, so they are not gates.
exploring_steps=(fuzz advisories)

suites=(applications artifacts deployment differential faults migrate mongodb openapi outside platforms power released shell
    simulation system)

# Prints the suites of tests/ whose files a step reads.
suites_of() {
    case $1 in
        dependencies | rustdoc | tree | bench) ;;
        simulation | determinism | injected-bugs:simulation) echo simulation ;;
        power-soak | injected-bugs:power) echo power ;;
        faults:* | bit-flips | injected-bugs:faults | sled:faults) echo faults ;;
        system-soak | unattended | rolling-upgrade | sled:system | shipped) echo system faults released ;;
        service-soak) echo outside ;;
        shell-soak) echo shell ;;
        properties) echo faults shell ;;
        released-tests:*) echo released ;;
        differential | released | mongodb | application) echo differential mongodb released ;;
        mongodb-applications) echo applications differential mongodb ;;
        migrate) echo migrate differential mongodb ;;
        artifacts | guest) echo artifacts mongodb released ;;
        deployment | openapi) echo "$1" ;;
        platforms:aarch64 | platforms:windows) echo platforms ;;
        *) echo "${suites[@]}" ;;
    esac
}

# Prints the paths that a step does not read. Everything else is an input, so a new file or step errs towards a rerun.
unread_paths() {
    local prose=(docs README.md CHANGELOG.md CONTRIBUTING.md .github .codespellrc .ci/run '.ci/lint*')
    local suite used
    used=" $(suites_of "$1") "
    for suite in "${suites[@]}"; do
        [[ $used == *" $suite "* ]] || echo "tests/$suite"
    done

    case $1 in
        dependencies | rustdoc | tree)
            printf '%s\n' "${prose[@]}" packaging bench tests ;;
        simulation | determinism | injected-bugs:* | power-soak | faults:* | sled:faults | bit-flips | system-soak | service-soak | \
            unattended | rolling-upgrade | released-tests:* | differential | released | openapi | mongodb | mongodb-applications)
            printf '%s\n' "${prose[@]}" packaging bench ;;
        bench | application)
            printf '%s\n' "${prose[@]}" packaging ;;
        migrate | platforms:aarch64 | platforms:macos | platforms:windows)
            printf '%s\n' "${prose[@]}" bench ;;
    esac
}

# Every step that needs a test server uses this one, which .ci/run builds too.
programs=$target/optimized/debug

build() {
    tests/build
    export JETTRA_SERVER=${JETTRA_SERVER:-$programs/jettra-server}
}

# soak SUITE ARGUMENT...
soak() { tests/run "$1" --ignored --nocapture "${@:2}"; }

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
    cargo test --workspace --locked --lib --bins
    tests/run faults checks::
    tests/run shell scripting::parameters::
}

step_tree() { cargo test --workspace --locked --lib -- --ignored --nocapture soak_tree_histories; }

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

step_faults() {
    use_rclone
    export FAULTS_ENVIRONMENT=$1 FAULTS_MINUTES=${FAULTS_MINUTES:-10}
    export FAULTS_NEXT_PROGRAM=$programs/examples/next_level

    # Some faults occur only with half of the seeds, so each environment derives its own.
    FAULTS_SEED=$((FAULTS_SEED + $(cksum <<<"$1" | cut -d ' ' -f 1)))
    TESTS_NEED_ROOT=1 soak faults --exact soak_run
}

step_sled() {
    export JETTRA_TEST_ENGINE=sled
    if [ "$1" = system ]; then tests/run system; else step_faults local; fi
}

step_bit_flips() { TESTS_NEED_ROOT=1 soak faults --exact soak_bit_flips; }

step_injected_bugs() {
    [ "$1" = simulation ] || export TESTS_NEED_ROOT=1
    soak "$1" planted::
}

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
    cp -al "$programs" "$shipped/optimized/debug"
    ln -f "$target"/ship/programs/* "$shipped/optimized/debug/"
    CARGO_TARGET_DIR=$shipped tests/run --no-build system
}

step_guest() {
    local old_server
    .ci/prerequisites qemu-system-x86 e2fsprogs
    old_server=$(tests/released/build b257d43f)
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
    tests/platforms/run "$1"
}

step_differential() {
    use_mongodb
    build

    local script status=0
    for script in sql sql_windows sql_nested mongo mongo_{series,search,shapes,collations,collections}; do
        python3 "tests/differential/$script.py" --seed "$seed" --server "$JETTRA_SERVER" || status=1
    done

    use_tools sql postgresql=17 python=3.11 psycopg pandas python-duckdb
    python3 tests/differential/sql_postgresql.py --seed "$seed" --server "$JETTRA_SERVER" || status=1
    python3 tests/differential/data_frames.py --server "$JETTRA_SERVER" || status=1
    return "$status"
}

step_released() {
    use_mongodb
    build
    python3 tests/differential/released.py --seed "$seed" --server "$JETTRA_SERVER"
}

step_released_tests() {
    use_rclone
    build

    # Not as root, so that the cache stays the user's.
    tests/released/build --tests
    as_root tests/released/run "$1"
}

step_openapi() {
    build
    tests/openapi/run
}

step_mongodb() {
    use_mongodb
    build
    tests/mongodb/run --seed "$seed"
}

step_mongodb_applications() {
    build
    tests/applications/run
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
