# shellcheck shell=sh disable=SC2154,SC2034
# The installations in Vault, and their records. A record is the options of the installation's AppRole mount, so each token
# that may list the auth methods can read it. deploy/terraform writes the same options.
#
#   cluster_keys          the ids of the cluster's public keys, or else
#   cluster_keys_url      the URL of these keys
#   kv_mount              the applications' KV store. It is missing if nobody has named one
#   controller_namespace, controller_service, controller_account

# Sets $auth_mounts to the JSON of all auth methods, and $installations to a line for each installation.
read_installations() {
  auth_mounts=$(run "$vault" auth list -format=json)

  # An interrupted run may have left only one of the two mounts.
  installations=$(printf '%s\n' "$auth_mounts" | awk -F '"' -v description="$description" '
    /^  "/ { name = $2; sub(/\/$/, "", name); type = is_ours = "" }
    /^    "type"/ { type = $4 }
    /^    "description"/ { is_ours = $4 == description }
    /^  }/ && is_ours && (type == "approle" || (type == "jwt" && sub(/-jwt$/, "", name))) { print name }' |
    grep -xE '[a-z0-9][-a-z0-9]*' | sort -u)
}

# auth_mount PATH: prints the JSON of an auth method, or nothing if it does not exist.
auth_mount() {
  mount_in "$auth_mounts" "$1"
}

# recorded INSTALLATION NAME: prints nothing if it is unknown.
recorded() {
  field_of "$(auth_mount "$1")" "$2"
}

# cluster_of INSTALLATION: prints whether it trusts kubectl's cluster: same, other, other-by-record or unknown.
# A user may have changed the keys since the record was written, so the JWT mount comes first.
cluster_of() {
  if [ -z "$cluster_keys$cluster_keys_url" ] || [ -z "$(auth_mount "$1-jwt")$(recorded "$1" controller_namespace)" ]; then
    echo unknown
    return
  fi

  if jwt_config=$("$vault" read -format=json "auth/$1-jwt/config" 2> /dev/null); then
    url=$(field_of "$jwt_config" jwks_url)
    ids=$(printf '%s\n' "$jwt_config" | key_ids)
    source=
  else
    url=$(recorded "$1" cluster_keys_url)
    ids=$(recorded "$1" cluster_keys)
    source=-by-record
  fi

  if [ -n "$url" ]; then
    result=$(compare_keys_url "$url")
  else
    result=$(compare_keys "$ids")
  fi
  [ "$result" != other ] || result=other$source
  echo "$result"
}

# controller_of INSTALLATION: prints NAMESPACE:ACCOUNT of the controller that may log in, or nothing if it is unknown.
controller_of() {
  subject=$("$vault" read -field=bound_subject "auth/$1-jwt/role/kubernetes-vault" 2> /dev/null) || subject=
  case $subject in
    system:serviceaccount:*:*) echo "${subject#system:serviceaccount:}" && return ;;
  esac

  [ -z "$(recorded "$1" controller_namespace)" ] ||
    echo "$(recorded "$1" controller_namespace):$(recorded "$1" controller_account)"
}

# write_record NAME=VALUE...: writes what differs. An empty value removes its option.
write_record() {
  for setting; do
    shift
    [ "$(recorded "$installation" "${setting%%=*}")" = "${setting#*=}" ] || set -- "$@" "-options=$setting"
  done
  [ $# != 0 ] || return 0

  if [ -n "$dry_run" ]; then
    change "$vault" auth tune "$@" "$installation/"
    return
  fi

  # The record is optional, so a token without this permission only gets a warning.
  "$vault" auth tune "$@" "$installation/" > /dev/null 2>&1 ||
    warn "the record of $installation was not updated, so keep setting this script's variables in each shell. Writing it \
needs \"update\" on sys/mounts/auth/$installation/tune."
}
