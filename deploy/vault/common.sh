# shellcheck shell=sh disable=SC2154,SC2034
# Shared functions of the scripts in this directory, which set $here to it.

. "$here/names.sh"
. "$here/plan.sh"
. "$here/cluster.sh"

# Each script with the option --force sets it afterwards.
force=
# installation.sh explains this.
needs_evidence=

# warn TEXT
warn() {
  echo "WARNING: $1" >&2
}

# left_alone WHAT COMMAND: says what the script did not change and why, and the command that does.
left_alone() {
  echo "Not changed: $1. To change that: $2" >&2
}

# run COMMAND...: runs vault or kubectl, and exits with the cause and a remedy if it fails. It prints nothing
# if Vault has nothing at a path, or if an object exists that -cas=0 or `kubectl create` must not overwrite. In $(...)
# it only exits the subshell, so assign the output: then `set -e` exits the script. With $may_be_gone, see if_present.
may_be_gone=
run() {
  { error=$("$@" 2>&1 >&3) && status=0 || status=$?; } 3>&1
  if [ "$status" = 0 ]; then
    [ -z "$error" ] || echo "$error" >&2
    return 0
  fi
  # The cause is in the last line, after the URL.
  cause=$(echo "$error" | sed 's/^[[:space:]*]*//; s/^Error .*"http[^"]*": //; s/[.?]$//; /^$/d' | tail -n 1)
  case "$1: $error" in
    kubectl:*"already exists"*) return 0 ;;
    kubectl:*"(NotFound)"* | kubectl:*'" not found'* | kubectl:*"is being terminated"*)
      [ -z "$may_be_gone" ] || { is_gone=yes && return 0; } ;;
  esac
  case "$1: $error" in
    kubectl:*) stop "\`$*\` failed: $cause. Check the cluster in your kubeconfig, and your permissions there." ;;
    *"No value found"* | *"check-and-set parameter did not match"* | *"invalid accessor"*) return 0 ;;
    *secret-id-accessor/destroy*"failed to find accessor"*) return 0 ;;
    *cert/ca*"Code: 400"*"no default issuer"*) return 0 ;;
    # The token has expired between the lookup of its accessor and its own.
    *lookup-accessor*"bad token"*) return 0 ;;
    *"Vault is sealed"*) stop "Vault at $VAULT_ADDR is sealed. Unseal it: $vault operator unseal" ;;
    *x509:* | *"CA File"* | *"CA cert"*)
      stop "Vault's certificate is not trusted ($cause). Set ${prefix}_CACERT to a file with the CA that signed it." ;;
    *"HTTP response to HTTPS"* | *"HTTP request to an HTTPS"*)
      stop "$VAULT_ADDR has the wrong scheme ($cause). Correct http:// or https:// in ${prefix}_ADDR." ;;
    *"Code: 40"[34]*)
      stop "Vault refuses \`$*\`: $cause. Use a ${prefix}_TOKEN that may administer Vault${VAULT_NAMESPACE:+, \
and a ${prefix}_NAMESPACE that exists ($VAULT_NAMESPACE)}. $(rule_for "$error")" ;;
    *"Code: "*) stop "Vault refuses \`$*\`: $cause" ;;
    *) stop "\`$*\` failed: $cause. Check that ${prefix}_ADDR=$VAULT_ADDR is correct and that Vault is running." ;;
  esac
}

# rule_for ERROR: names the rule for the request that Vault has refused.
rule_for() {
  request=$(echo "$1" | sed -n 's|^URL: \([A-Z]*\) .*://[^ ]*/v1/\(.*\)|\1 \2|p' | head -n 1)
  case $request in
    '') return ;;
    *auth/token/accessors*) capabilities='"list", "sudo"' ;;
    *'?list=true') capabilities='"list"' ;;
    GET*) capabilities='"read"' ;;
    DELETE*) capabilities='"delete"' ;;
    *) capabilities='"create", "update"' ;;
  esac

  request=${request#* }
  echo "It needs this rule, which administrator-policy.sh has: path \"${request%%[?]*}\" { capabilities = [$capabilities] }"
}

# change COMMAND...: runs a command that changes something. With $dry_run, prints it and its standard input (-) instead.
dry_run=
change() {
  if [ -z "$dry_run" ]; then run "$@" && return; fi
  case $* in
    *" -") printf "Would run: %s <<'EOF'\n%s\nEOF\n" "$(quoted "$@")" "$(sed 's/^./    &/')" >&2 ;;
    *) printf 'Would run: %s\n' "$(quoted "$@")" >&2 ;;
  esac
}

# if_present run|change kubectl...: sets $is_gone, and goes on, if the object or its namespace is gone or terminating.
if_present() {
  is_gone=
  may_be_gone=yes
  "$@"
  may_be_gone=
}

# quoted WORD...: prints the words so that a shell reads the same ones.
quoted() {
  separator=
  for word; do
    case $word in '' | *[!A-Za-z0-9_./:=,@+-]*) word="'$(printf '%s\n' "$word" | sed "s/'/'\\\\''/g")'" ;; esac
    printf '%s%s' "$separator" "$word"
    separator=' '
  done
}

# mount_in MOUNTS PATH: prints the JSON of one of these mounts, or nothing if it does not exist.
mount_in() {
  printf '%s\n' "$1" | awk -v first="  \"$2/\": {" '$0 == first, /^  }/'
}

# mount_of auth|secrets PATH
mount_of() {
  mounts=$(run "$vault" "$1" list -format=json) || exit
  mount_in "$mounts" "$2"
}

# field_of JSON NAME: prints the first string with this name, from the JSON that the command vault prints.
field_of() {
  printf '%s\n' "$1" | awk -F '"' -v name="$2" '$2 == name && !count++ { print $4 }' | sed 's/\\u0026/\&/g'
}

# has_line LINES LINE
has_line() {
  printf '%s\n' "$1" | grep -qxF -e "$2"
}

# add_line LINES LINE
add_line() {
  [ -z "$1" ] || printf '%s\n' "$1"
  printf '%s\n' "$2"
}

# is_one_line LINES
is_one_line() {
  [ "$(printf '%s\n' "$1" | grep -c .)" = 1 ]
}

# in_one_line LINES
in_one_line() {
  printf '%s\n' "$1" | awk '{ printf "%s%s", separator, $0; separator = ", " }'
}

show_servers() {
  echo "Cluster:      $cluster_name"
  echo "Vault:        $VAULT_ADDR${VAULT_NAMESPACE:+, namespace $VAULT_NAMESPACE}"
}

# The description of the mounts of install.sh. deploy/terraform sets the same one.
description="Created for kubernetes-vault"

needs_kubectl() {
  command -v kubectl > /dev/null || stop "the kubectl command is missing. Install it: https://kubernetes.io/docs/tasks/tools"
}

# Whether pods cannot reach $addr, because it names this machine.
is_local() {
  case $addr in
    *://127.* | *://localhost | *://localhost[:/]* | *://\[::1\]* | *://0.0.0.0* | unix:*) ;;
    *) return 1 ;;
  esac
}

# Prints the next step and exits if pods cannot reach Vault.
stop_if_local() {
  is_local || return 0
  cat <<EOF

Vault is set up, but pods cannot reach it at $addr. Run this again with the address that they can reach, to see the
next commands:

  POD_VAULT_ADDR=https://ADDRESS:8200 ${variables}sh $0$options
EOF
  exit 0
}

# needs_namespace: says what the controller needs for a namespace of Vault Enterprise. Returns 1 if there is none.
needs_namespace() {
  [ -n "${VAULT_NAMESPACE:-}" ] || return 1
  cat <<EOF

The Vault namespace $VAULT_NAMESPACE is ready. The directories in deploy/ do not name it. Add this to the controller's
configuration, as in docs/other-installations.md, "Your own configuration":

  vault: {namespace: $VAULT_NAMESPACE}
EOF
}

# OpenBao's command is bao, and its variables start with BAO_. The rest of the scripts reads those of Vault.
vault=vault
prefix=VAULT
if [ -n "${BAO_ADDR:-}" ] || ! command -v vault > /dev/null; then
  [ "${BAO_ADDR:-${VAULT_ADDR:-}}" = "${VAULT_ADDR:-${BAO_ADDR:-}}" ] ||
    stop "BAO_ADDR and VAULT_ADDR name different servers. Unset one of them."
  ! command -v bao > /dev/null || vault=bao
  [ -z "${BAO_ADDR:-}" ] || prefix=BAO
  for name in ADDR TOKEN NAMESPACE CACERT CAPATH CACERT_BYTES SKIP_VERIFY; do
    eval "[ -z \"\${BAO_$name:-}\" ] || export VAULT_$name=\"\$BAO_$name\""
  done
fi
command -v "$vault" > /dev/null ||
  stop "the vault command is missing. Install it: https://developer.hashicorp.com/vault/install (for OpenBao: bao)"
[ -n "${VAULT_ADDR:-}${POD_VAULT_ADDR:-}" ] ||
  stop "${prefix}_ADDR is not set. Set it to Vault's address, for example https://vault.example:8200"
export VAULT_ADDR="${VAULT_ADDR:-https://127.0.0.1:8200}" # the default of the command vault
unset VAULT_FORMAT BAO_FORMAT                             # the scripts read the default format

namespace=${NAMESPACE:-kubernetes-vault}
check_name NAMESPACE "$namespace"
# The variables that a printed command needs to run a script again.
variables=
[ "$namespace" = kubernetes-vault ] || variables="NAMESPACE=$namespace "

# The address at which pods reach Vault.
addr=${POD_VAULT_ADDR:-$VAULT_ADDR}

# bindings_command CONFIGMAP: prints the command that gives a profile the bindings of the example, unless it has some.
bindings_command() {
  echo "kubectl -n $namespace get configmap $1 || kubectl -n $namespace create configmap $1 --from-file=examples/bindings.yaml"
}
