# shellcheck shell=bash
# Has the functions of steps.sh, for `scripts/test --list`. So the list comes from the code that runs the tests.

# shellcheck disable=SC2034 # scripts/test reads it.
TARGET=${CARGO_TARGET_DIR:-$PWD/target}
# A list needs no second version of Vault, which would have to be downloaded.
export KV_PREVIOUS_VAULT=default

in_background() { "$@"; }
wait_for_steps() { :; }
summary() { :; }

# step NAME COMMAND...: prints the suite and the name of each case of a `cargo test ... -- ...`, and skips other commands.
step() {
    local suite=unit
    [[ " $* " == *" scripts/cargo test "* && " $* " != *" --doc "* ]] || return 0
    [[ ! " $* " =~ \ --test\ ([^ ]+) ]] || suite=${BASH_REMATCH[1]}

    CARGO_TERM_QUIET=true "${@:2}" --list | sed -n "s/^\(.*\): test$/$suite \1/p"
}
