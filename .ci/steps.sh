# shellcheck shell=bash
# Runs and times the steps of .ci/run and .ci/long. Source it from the root of the checkout.

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")

# start_report NAME
# The output of each step and the tables of times go to target/NAME/.
start_report() {
    report=$target/$1
    mkdir -p "$report"
    : >"$report/steps.tsv"

    host=$(rustc --print host-tuple | tr 'a-z-' 'A-Z_')
    export "CARGO_TARGET_${host}_RUNNER=$PWD/.ci/test-runner"
}

# run_step NAME COMMAND...
# Sets `status` to the command's exit code. Do not call it in a condition, where bash would ignore errors inside the step.
run_step() {
    local name=$1 TIMEFORMAT=$'%0R\t%0U\t%0S\t'$1
    printf '\n== %s (at %d s)\n' "$name" "$SECONDS"

    set +e
    ( time (set -e; "${@:2}") 2>&1 | tee "$report/${name/:/-}.log" ) 2>>"$report/steps.tsv"
    # shellcheck disable=SC2034 # read by the caller
    status=$?
    set -e
}

# Prints the time of each step and of the slowest tests. tests.tsv gets the time of every test.
print_times() {
    local elapsed user system name
    printf '\n== times, also in %s\n%9s %9s  %s\n' "$report" 'elapsed s' 'CPU s' step
    while read -r elapsed user system name; do
        printf '%9d %9d  %s\n' "$elapsed" $((user + system)) "$name"
    done <"$report/steps.tsv"

    cut -f 4 "$report/steps.tsv" | while read -r name; do
        sed -n "s/^test \(.*\) \.\.\. .* <\([0-9.]*\)s>$/\2\t$name\t\1/p" "$report/${name/:/-}.log"
    done | sort -rn >"$report/tests.tsv"
    awk -F '\t' '
        NR == 1 { printf "\n%9s  %s\n", "elapsed s", "slowest tests" }
        NR <= 20 { printf "%9.1f  %s: %s\n", $1, $2, $3 }
    ' "$report/tests.tsv"
}
