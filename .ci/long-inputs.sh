# shellcheck shell=bash disable=SC2034 # .ci/long reads the lists
# The steps of .ci/long, and the files that each may read. Of the manual, only the page of the rotation check is an input.

fixed_steps=(dependencies rustdoc unattended injected-bugs:{simulation,power,faults} bench rolling-upgrade install artifacts
    guest deployment platforms:{aarch64,macos,portable,windows} mongodb-applications application shell-soak
    shipped replay-gates migrate-tests)
random_steps=(properties tree apply-fuzz simulation determinism system-soak service-soak power-soak
    faults:{local,zones,regions,slow-disks,slow-replica,tight-disks,bucket} sled:{system,faults} degraded:{system,shell,drivers}
    bit-flips differential released openapi mongodb migrate)
# Their results depend on a corpus or a database outside the checkout, so they are not gates.
exploring_steps=(fuzz advisories)

# Prints the inputs of a step as git pathspecs. The files of a `name:` pathspec are readable, but only their names count.
inputs_of() {
    local product=(Cargo.{toml,lock} .cargo patches ':!patches/*/README.md' jettra-{client,server,shell}/Cargo.toml
        'jettra-*/src/*' jettra-server/{build.rs,ui} .ci/{conda-tools,find-rclone,prerequisites,test-runner}
        tests/watchdog)
    local without_unit_tests=(':!jettra-*/src/*tests.rs' ':!jettra-*/src/*/tests/*')
    local unit_tests=(jettra-server/{tests,proptest-regressions} fuzz/seeds packaging/jettra.env)

    # The optimized server, and each suite with the files that it includes.
    local server=(tests/{build,run,curl} jettra-server/examples/{next_level,fatal_entries}.rs)
    local python=("${server[@]}" tests/common/launcher.py)
    local rust=("${server[@]}" 'tests/common/*.rs')
    local simulation=("${server[@]}" tests/{simulation,workload} tests/common/{http,wait}.rs)
    local faults=("${rust[@]}" tests/{faults,workload} packaging/compose.yaml)
    local fixtures=(tests/fixtures ':!tests/fixtures/README.md')
    local shell=("${rust[@]}" "${fixtures[@]}" tests/shell jettra-shell/target)
    local system=("${rust[@]}" "${fixtures[@]}" tests/{system,faults/network/caller.rs,released/build}
        jettra-server/examples/embedded.rs)
    local drivers=("${python[@]}" tests/{differential,mongodb} ':!tests/mongodb/manual_tests')
    local all_rust_tests=("${unit_tests[@]}" "${simulation[@]}" "${faults[@]}" "${shell[@]}" "${system[@]}"
        tests/{power,migrate,embedding} jettra-server/examples/clustered_app.rs jettra-client/tests)

    local shipped=(packaging/{build,architecture.sh})
    local packages=(packaging LICENSE 'jettra-*/LICENSE' tests/{artifacts,common/launcher.py,released/build}
        name:docs 'name:*.md')

    local inputs=("${product[@]}")
    case $1 in
        properties | tree | apply-fuzz | replay-gates | migrate-tests | platforms:aarch64 | platforms:macos | platforms:portable) ;;
        *) inputs+=("${without_unit_tests[@]}") ;;
    esac

    case $1 in
        dependencies | advisories) inputs+=(deny.toml) ;;
        rustdoc) ;;
        fuzz) inputs+=(fuzz) ;;
        bench) inputs+=(bench/{Cargo.toml,Cargo.lock,src}) ;;
        tree | apply-fuzz | replay-gates) inputs+=("${unit_tests[@]}") ;;
        properties) inputs+=("${unit_tests[@]}" "${faults[@]}" "${shell[@]}") ;;
        simulation | determinism | injected-bugs:simulation) inputs+=("${simulation[@]}") ;;
        power-soak | injected-bugs:power) inputs+=("${rust[@]}" tests/{power,workload/seed.rs}) ;;
        faults:* | bit-flips | injected-bugs:faults | sled:faults) inputs+=("${faults[@]}") ;;
        system-soak) inputs+=("${system[@]}" docs/operate/rotation.md) ;;
        unattended | rolling-upgrade | sled:system) inputs+=("${system[@]}") ;;
        shipped) inputs+=("${system[@]}" "${shipped[@]}") ;;
        degraded:*) inputs+=("${system[@]}" "${shell[@]}" "${drivers[@]}" tests/degraded) ;;
        shell-soak) inputs+=("${shell[@]}") ;;
        service-soak) inputs+=("${rust[@]}" tests/outside examples/orders ':!examples/orders/README.md') ;;
        differential | mongodb) inputs+=("${drivers[@]}") ;;
        released) inputs+=("${drivers[@]}" tests/released/build) ;;
        mongodb-applications) inputs+=("${drivers[@]}" tests/applications) ;;
        migrate) inputs+=("${drivers[@]}" "${shipped[@]}" tests/migrate/live) ;;
        migrate-tests) inputs+=("${all_rust_tests[@]}") ;;
        application) inputs+=("${python[@]}" bench ':!bench/README.md') ;;
        openapi) inputs+=("${python[@]}" tests/openapi) ;;
        deployment) inputs+=("${server[@]}" tests/deployment packaging/{helm,monitoring}) ;;
        artifacts | guest) inputs+=("${packages[@]}") ;;
        # It builds the example in the client's README.
        install) inputs+=(packaging LICENSE 'jettra-*/LICENSE' jettra-client/README.md name:docs 'name:*README.md') ;;
        platforms:aarch64) inputs+=("${python[@]}" "${unit_tests[@]}" tests/platforms packaging/test-demo) ;;
        platforms:macos | platforms:portable) inputs+=("${all_rust_tests[@]}" tests/platforms packaging/test-demo) ;;
        platforms:windows) inputs+=("${python[@]}" tests/platforms) ;;
    esac
    printf '%s\n' "${inputs[@]}"
}
