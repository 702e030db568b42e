# shellcheck shell=bash
# No other script calls sudo. To be sourced.

# as_root COMMAND...: with our variables and our PATH.
as_root() {
    if [[ $(id -u) == 0 ]]; then "$@"; else sudo -n --preserve-env env PATH="$PATH:/usr/sbin:/sbin" "$@"; fi
}

# may_be_root PURPOSE: asks first, unless CI or KV_SUDO is set. Without a terminal, the answer is no.
may_be_root() {
    if [[ $(id -u) != 0 && -z ${CI:-}${KV_SUDO:-} ]]; then
        [[ -t 0 && -t 2 ]] && read -rp "Use sudo to $1? [y/N] " && [[ $REPLY == [yY]* ]] && sudo true || return
    fi
    as_root true 2>/dev/null
}
