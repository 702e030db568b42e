# shellcheck shell=bash
# Runs the steps of a test command side by side, each with a log, and sums them up. To be sourced in the root of the
# repository.

TARGET=${CARGO_TARGET_DIR:-$PWD/target}
LOGS=$TARGET/logs/${LOG_NAME:-${0##*/}}
# A line for each step that has ended: name, exit code, seconds.
RESULTS=$LOGS/results.tsv
rm -rf "$LOGS"
mkdir -p "$LOGS"
: >"$RESULTS"

groups=()
stop_groups() {
    local group
    for group in "${groups[@]}"; do kill -- -"$group" 2>/dev/null || true; done
    # Steps clean up after the signal.
    wait
}
trap stop_groups EXIT
trap 'exit 130' INT TERM

# in_background COMMAND...: in a process group that can be stopped as a whole.
in_background() {
    set -m
    "$@" </dev/null &
    groups+=($!)
    set +m
}

# step NAME COMMAND...: a failure is recorded, and does not stop the next step.
step() {
    local begin=$SECONDS code=0
    # As a job, because bash would ignore `set -e` in a function that is called before `||`.
    "${@:2}" >"$LOGS/$1.log" 2>&1 &
    wait $! || code=$?
    awk -f scripts/has-tested.awk "$LOGS/$1.log" || code=1
    printf '%s\t%s\t%s\n' "$1" "$code" $((SECONDS - begin)) >>"$RESULTS"
    if ((code == 0)); then echo "$1: ok"; else echo "$1: FAILED"; fi
}

wait_for_steps() { wait "${groups[@]}" || true; }

has_passed() {
    grep -q "^$1"$'\t0\t' "$RESULTS"
}

# counts LOG: the passed, failed and ignored cases in the closing lines of Rust's test runner.
counts() {
    awk '/^test result: / { passed += $4; failed += $6; ignored += $8 } END { print passed + 0, failed + 0, ignored + 0 }' "$1"
}

# Waits for all steps. Prints the failures, what was left out, and a table. Fails if a step has failed.
summary() {
    local name code seconds passed failed ignored result all_passed=0 all_failed=0 group
    for group in "${groups[@]}"; do
        wait "$group" || { echo "a sequence of steps has stopped early" && all_failed=$((all_failed + 1)); }
    done
    groups=()
    if [[ ! -s $RESULTS ]]; then
        echo "No step has run, so nothing is tested: see the errors above." >&2
        return 1
    fi

    while read -r name code seconds; do
        ((code != 0)) || continue
        printf '\n==== %s has failed. Its failed cases, and the end of %s:\n' "$name" "$LOGS/$name.log"
        awk '/^---- .* ----$/ { left = 30 } left-- > 0' "$LOGS/$name.log" | cut -c1-400
        tail -n 30 "$LOGS/$name.log" | cut -c1-400
    done <"$RESULTS"
    printf '\n%-20.20s %7s %7s %8s %7s\n' '' passed failed ignored time
    while read -r name code seconds; do
        read -r passed failed ignored < <(counts "$LOGS/$name.log")
        result=
        ((code == 0)) || result='  FAILED'
        # A step without cases, or one that broke off, counts as one case.
        ((code != 0 || passed + ignored > 0)) || passed=1
        ((code == 0 || failed > 0)) || failed=1
        printf '%-20.20s %7d %7d %8d %4d:%02d%s\n' "$name" "$passed" "$failed" "$ignored" $((seconds / 60)) $((seconds % 60)) "$result"
        all_passed=$((all_passed + passed)) all_failed=$((all_failed + failed))
    done <"$RESULTS"
    cat "$LOGS"/*.log | sed -n 's/.* ignored, needs //p' | sort | uniq -c | sed -E 's/^ *([0-9]+) /ignored: \1, which would need /'
    cat "$LOGS"/*.log | grep -ao 'LEFT OUT: .*' | sort -u || true
    printf '\n%s\nThis took %d:%02d. The logs are in %s.\n' "$1" $((SECONDS / 60)) $((SECONDS % 60)) "$LOGS"
    echo "$all_passed passed, $all_failed failed"
    ((all_failed == 0 && all_passed > 0))
}
