# shellcheck shell=sh disable=SC2154
# The policy of add-application.sh. A *grant* is a line with a capability and a path, such as "read secret/data/a/b".

# Sets $data, the start of each secret's path in a policy, $all_mounts and $kv2_mounts.
read_kv_store() {
  found=$(mount_of secrets "$kv")
  case $found in
    *'"version": "2"'*) data=$kv/data ;;
    *'"type": "kv"'*) data=$kv ;;
    *) stop "Vault has no KV store at $kv/. Set KV_MOUNT to the path of yours." ;;
  esac
  kv2_mounts=$(run "$vault" secrets list -format=json)
  all_mounts=$(printf '%s\n' "$kv2_mounts" | awk -F '"' '/^  "/ { print $2 }')
  kv2_mounts=$(printf '%s\n' "$kv2_mounts" | awk -F '"' '/^  "/ { path = $2 } /"version": "2"/ { print path }')
}

# check_kv1_path PATH: these names have a meaning in KV version 2.
check_kv1_path() {
  [ "$data" = "$kv" ] || return 0
  case $1 in "$kv"/data/* | "$kv"/metadata/* | "$kv"/subkeys/*)
    stop "$1 would reach the secrets of other namespaces after an upgrade of $kv/ to KV version 2. Use another name, or \
upgrade it first: $vault kv enable-versioning $kv/"
  esac
}

# read_grant PATH: prints the grant for --read.
read_grant() {
  check_path "--read, apart from a final /*," "${1%/\*}"
  check_kv1_path "$1"
  case $1 in
    "$kv"/data/data/*) ;;
    "$kv"/data/*)
      ! has_namespace data ||
        stop "--read $1 is ambiguous, because the cluster has a namespace data. For its secrets, write \
$data/${1#"$kv"/}. For those of other namespaces, write $kv/${1#"$data"/}."
      ;;
  esac
  # A policy needs the path of the API, which has data/ in KV version 2.
  for mount in $kv2_mounts; do
    case $1 in
      "$mount"data/*) ;;
      "$mount"*) echo "read ${mount}data/${1#"$mount"}" && return ;;
    esac
  done
  echo "read $1"
}

# wanted_grants [--read PATH | --issue PATH]...
wanted_grants() {
  own=$data/$app_namespace/$app
  check_kv1_path "$own"
  printf 'read %s\n' "$own" "$own/*"
  while [ $# != 0 ]; do
    if [ "$1" = --issue ]; then
      check_path --issue "$2"
      case ${2%/*} in */issue) ;; *) stop "--issue must be MOUNT/issue/ROLE, such as pki/issue/shop." ;; esac
      echo "update $2"
    else
      read_grant "$2"
    fi
    shift 2
  done
}

# missing_mounts GRANTS: prints a sentence for each path that is in no mount. A child namespace may still have one.
missing_mounts() {
  echo "$1" | while read -r _ path; do
    for mount in $all_mounts; do
      case $path in "$mount"*) continue 2 ;; esac
    done
    echo "Vault has no mount for $path, so a pod with that reference cannot start. Check the path, or create the mount \
with \`$vault secrets enable\`."
  done
}

# policy_of GRANTS
policy_of() {
  echo "$1" | while read -r capability path; do
    printf 'path "%s" {\n  capabilities = ["%s"]\n}\n' "$path" "$capability"
  done
}

# grants_of POLICY: exact only for a policy that policy_of has printed.
grants_of() {
  rules_of "$1" | awk -F '"' '/^ *path/ { path = $2 } /capabilities/ { print ($1 ~ /path/ ? $4 : $2), path }'
}

# only_in GRANTS OTHER_GRANTS
only_in() {
  echo "$1" | grep -vxF -e "${2:-none}" || true
}

# is_extensible POLICY WANTED_GRANTS: whether add-application.sh has written the policy, for the same KV store.
is_extensible() {
  [ "$(rules_of "$1")" = "$(policy_of "$(grants_of "$1")")" ] &&
    [ "$(grants_of "$1" | head -n 2)" = "$(echo "$2" | head -n 2)" ]
}

# Vault overwrites a policy that has changed since it was read, but the API server creates an object only once.
lock_policy() {
  [ -z "$dry_run" ] || return 0

  lock=kubernetes-vault-lock.$app
  created=$(run kubectl -n "$app_namespace" create configmap "$lock" -o name)
  [ -n "$created" ] || stop "another run is changing $approle. Run this again after it. If none is running: \
kubectl -n $app_namespace delete configmap $lock"
  trap 'kubectl -n "$app_namespace" delete configmap "$lock" --ignore-not-found > /dev/null' EXIT
  trap 'exit 130' HUP INT TERM
}

# write_application_policy POLICY OLD_POLICY
write_application_policy() {
  if [ -z "$dry_run" ]; then
    current=$(read_policy "$policy_name")
    [ "$current" = "$2" ] || stop "another run has just changed $approle. Run this again."
  fi
  printf '%s\n' "$1" | change "$vault" policy write "$policy_name" -
}

# plan_application_policy GRANTS REPLACE HAS_APPROLE: adds the grants to the policy, or replaces it. Sets $grants to all.
plan_application_policy() {
  policy=$(read_policy "$policy_name")
  existing=$(grants_of "$policy")
  grants=$1
  if [ -n "$policy" ] && [ -z "$2" ] && [ "$(rules_of "$policy")" != "$(policy_of "$1")" ]; then
    # The policy of something else may grant more than this application should get.
    if [ -z "$3" ] || ! is_extensible "$policy" "$1"; then
      stop "the policy $policy_name exists with other rules. Read it with \`$vault policy read $policy_name\`, and check \
KV_MOUNT. To replace it, pass --replace."
    fi
    grants=$(printf '%s\n%s\n' "$existing" "$1")
  fi
  grants=$(echo "$grants" | awk '!seen[$0]++')
  content=$(policy_of "$grants")
  [ "$(rules_of "$policy")" != "$content" ] || return 0

  if [ -n "$policy" ]; then
    echo "The policy $policy_name changes:" >&2
    only_in "$existing" "$grants" | sed 's/^/- /' >&2
    only_in "$grants" "$existing" | sed 's/^/+ /' >&2
  fi

  needs update "sys/policies/acl/$policy_name"
  plan lock_policy
  plan write_application_policy "$content" "$policy"
}
