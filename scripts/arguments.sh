# shellcheck shell=bash
# Checks the arguments of a script before it changes anything. Source it first, before any cd:
#
#   source "$(dirname "$0")/../scripts/arguments.sh" PATTERN "$@"
#
# PATTERN is an extended regular expression for all arguments, joined by spaces. WORD in it is an argument that is not an
# option. -h and --help print the comment at the top of the script. This file also runs on a Mac.
#
# Scripts that Nix or the Dockerfile copies alone check their arguments themselves.
check_arguments() {
    local word='[^- ][^ ]*' pattern=$1 joined='' argument
    shift
    case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; /^# shellcheck/d; s/^# \{0,1\}//p' "$0" ;; esac
    # A path may contain spaces.
    for argument; do joined+=" ${argument// /_}"; done
    pattern="^${pattern//WORD/$word}\$"
    if ! [[ ${joined# } =~ $pattern ]]; then
        echo "$0: unknown or missing arguments${1+: $*}. See $0 --help" >&2
        exit 2
    fi
}
check_arguments "$@"
