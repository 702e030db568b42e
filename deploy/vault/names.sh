# shellcheck shell=sh
# Checks the names that go into commands and policies. These functions need neither Vault nor a cluster.

# stop TEXT: prints one line and exits with 1.
stop() {
  echo "$(basename "$0"): $1" >&2
  exit 1
}

# check_name VARIABLE VALUE: the value goes into commands and YAML, so it must be an RFC 1123 label.
check_name() {
  case $2 in '' | *[!abcdefghijklmnopqrstuvwxyz0-9-]* | -* | *-) ;; *) [ ${#2} -gt 63 ] || return 0 ;; esac
  stop "$1 must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
}

# check_account WHAT VALUE: unlike other names, that of a service account may have periods.
check_account() {
  case $2 in '' | *[!abcdefghijklmnopqrstuvwxyz0-9.-]* | [.-]* | *[.-]) ;; *) [ ${#2} -gt 253 ] || return 0 ;; esac
  stop "$1 must be the name of a service account: a to z, 0 to 9, '-' and '.', with a letter or digit first and last."
}

# check_path WHAT VALUE: the value goes into policies, so it must have no quotes, wildcards or templates.
check_path() {
  case /$2/ in *[!A-Za-z0-9_./-]* | *//* | */./* | */../* | /-*)
    stop "$1 must be a path such as team/name, with only letters, digits, '-', '_' and '.' in each part."
  esac
}
