# shellcheck shell=sh disable=SC2154,SC2034
# Shared functions of the scripts in this directory, which set $here to it.
#
# These functions only add to Vault. Existing objects may belong to another application, so they are not changed.

# stop TEXT: prints one line and exits with 1.
stop() {
  echo "$(basename "$0"): $1" >&2
  exit 1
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
    # The token has expired between the lookup of its accessor and its own.
    *lookup-accessor*"bad token"*) return 0 ;;
    *"Vault is sealed"*) stop "Vault at $VAULT_ADDR is sealed. Unseal it: $vault operator unseal" ;;
    *x509:* | *"CA File"* | *"CA cert"*)
      stop "Vault's certificate is not trusted ($cause). Set ${prefix}_CACERT to a file with the CA that signed it." ;;
    *"HTTP response to HTTPS"* | *"HTTP request to an HTTPS"*)
      stop "$VAULT_ADDR has the wrong scheme ($cause). Correct http:// or https:// in ${prefix}_ADDR." ;;
    *"Code: 40"[34]*)
      stop "Vault refuses \`$*\`: $cause. Use a ${prefix}_TOKEN that may administer Vault${VAULT_NAMESPACE:+, \
and a ${prefix}_NAMESPACE that exists ($VAULT_NAMESPACE)}." ;;
    *"Code: "*) stop "Vault refuses \`$*\`: $cause" ;;
    *) stop "\`$*\` failed: $cause. Check that ${prefix}_ADDR=$VAULT_ADDR is correct and that Vault is running." ;;
  esac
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

# mount_of auth|secrets PATH: prints the JSON of a mount, or nothing if it does not exist.
mount_of() {
  mounts=$(run "$vault" "$1" list -format=json) || exit
  printf '%s\n' "$mounts" | awk -v first="  \"$2/\": {" '$0 == first, /^  }/'
}

# rules_of POLICY: prints a policy without its comments, which differ between releases.
rules_of() {
  printf '%s\n' "$1" | sed '/^ *#/d; /^ *$/d'
}

# Set if an existing policy or role differs in who may log in, or in what a token may do.
permissions_differ=

# write_policy NAME POLICY COMMAND: adds a policy. COMMAND would replace an existing one.
write_policy() {
  policy=$(run "$vault" read -field=policy "sys/policies/acl/$1")
  if [ -z "$policy" ]; then
    printf '%s\n' "$2" | change "$vault" policy write "$1" -
  elif [ "$(rules_of "$policy")" != "$(rules_of "$2")" ]; then
    left_alone "the policy $1, which has other rules" "$3"
    permissions_differ=yes
  fi
}

# write_policy_file NAME: adds the policy in NAME.hcl.
write_policy_file() {
  content=$(cat "$here/$1.hcl")
  write_policy "$1" "$content" "$vault policy write $1 $here/$1.hcl"
}

# write_role PATH KEY=VALUE...: adds a role.
write_role() {
  role=$(run "$vault" read "$1")
  if [ -z "$role" ]; then change "$vault" write "$@" && return; fi
  # Vault prints "key   [a b]" for key=a,b.
  role=$(echo "$role" | sed 's/  */=/; s/[][]//g; y/ /,/')
  write="$vault write $(quoted "$@")"
  path=$1
  shift
  missing=
  for setting; do
    ! echo "$role" | grep -qxF "$setting" || continue
    case $setting in
      # Vault prints a map as "map[a:b c:d]".
      claim_mappings=*)
        echo "$role" | sed -n 's/^claim_mappings=map//p' | tr , '\n' | grep -qxF "$(echo "${setting#*=}" | tr = :)" ||
          { missing=$setting && permissions_differ=yes && break; }
        ;;
      *ttl=* | *period=* | *num_uses=*) missing=${missing:-$setting} ;;
      *) missing=$setting && permissions_differ=yes && break ;;
    esac
  done
  [ -z "$missing" ] || left_alone "$path, which exists without $missing" "$write"
}

# stop_if_permissions_differ WHAT
stop_if_permissions_differ() {
  [ -z "$permissions_differ" ] ||
    stop "$1 is not ready: what was not changed decides who may log in, or what a token may do. Check the variables \
of this script. If they are right, run the commands above, and then this script again."
}

# has_ca MOUNT
has_ca() {
  "$vault" read -field=certificate "$1/cert/ca" 2> /dev/null | grep -q CERTIFICATE
}

# write_pki_roles MOUNT SERVICE: one role per purpose, so that a certificate for one purpose cannot be used for another.
write_pki_roles() {
  # The metrics endpoint: the Service's name and the pods' names.
  #  client_flag=false  it is for a server only, so it opens no other metrics endpoint
  #  max_ttl=24h        the controller renews it by itself, at half of its life
  write_role "$1/roles/kubernetes-vault-metrics" \
    allow_bare_domains=true allow_glob_domains=true allow_localhost=false \
    allowed_domains="$2,$2-*" client_flag=false max_ttl=24h > /dev/null
  # Replicas: only their peer URI, and no other name.
  #  max_ttl=72h  how long Vault may be sealed before replicas lose each other; they renew it at half of its life
  write_role "$1/roles/kubernetes-vault-peer" \
    require_cn=false allow_ip_sans=false allow_localhost=false max_ttl=72h \
    allowed_uri_sans="kubernetes-vault://$namespace/$2/peer" > /dev/null
  # Prometheus: only clients with such a certificate may read metrics.
  #  server_flag=false  it is for a client only
  #  max_ttl=2160h      90 days: it goes into a Secret, and you renew it (docs/monitoring.md)
  write_role "$1/roles/prometheus" \
    allow_bare_domains=true allowed_domains=prometheus server_flag=false max_ttl=2160h > /dev/null
}

# check_name VARIABLE VALUE: the value goes into commands and YAML, so it must be an RFC 1123 label.
check_name() {
  case $2 in '' | *[!abcdefghijklmnopqrstuvwxyz0-9-]* | -* | *-) ;; *) [ ${#2} -gt 63 ] || return 0 ;; esac
  stop "$1 must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
}

# check_path WHAT VALUE: the value goes into policies, so it must have no quotes, wildcards or templates.
check_path() {
  case /$2/ in *[!A-Za-z0-9_./-]* | *//* | */./* | */../* | /-*)
    stop "$1 must be a path such as team/name, with only letters, digits, '-', '_' and '.' in each part."
  esac
}

# read_installation: sets the names that install.sh and the scripts for applications share.
read_installation() {
  installation=${INSTALLATION:-kubernetes-vault}
  check_name INSTALLATION "$installation"
  kv=${KV_MOUNT:-secret}
  kv=${kv%/}
  check_path KV_MOUNT "$kv"
  service=${SERVICE:-kubernetes-vault}
  check_name SERVICE "$service"
  [ "$service" = kubernetes-vault ] || variables="${variables}SERVICE=$service "
  [ "$installation" = kubernetes-vault ] || variables="${variables}INSTALLATION=$installation "
  [ "$kv" = secret ] || variables="${variables}KV_MOUNT=$kv "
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
