# shellcheck shell=sh disable=SC2154,SC2034
# The controller's JWT login, for install.sh: which cluster Vault trusts, and which service account.

# Reads the cluster, and decides whether it is the one that the user means.
read_keys() {
  case $jwks_url in
    '')
      needs_kubectl
      read_cluster
      return
      ;;
    https://* | http://127.0.0.1:*) ;;
    *) stop "--jwks-url needs an https:// URL: the jwks_uri of the cluster's public issuer." ;;
  esac

  # The URL names the cluster, and kubectl may be on any other. Only a guess of INSTALLATION would be worse.
  read_cluster
  case $(compare_keys_url "$jwks_url"):$replace_keys:${INSTALLATION:-} in
    same:* | unknown:yes:) ;;
    *) forget_cluster && cluster_name="the one with the keys at $jwks_url" ;;
  esac
  cluster_keys_url=$jwks_url
}

# A second release in a cluster has another namespace or name, and is not the first one's installation.
installations_with_stated_controller() {
  for name in $installations; do
    if [ -z "${INSTALLATION:-}" ] && [ -n "${NAMESPACE:-}${SERVICE:-}" ]; then
      controller=$(controller_of "$name")
      own_service=$(recorded "$name" controller_service)
      own_service=${own_service:-${controller#*:}}

      [ "${NAMESPACE:-${controller%:*}}" = "${controller%:*}" ] || continue
      [ "${SERVICE:-$own_service}" = "$own_service" ] || continue
    fi
    echo "$name"
  done
}

warn_of_rotating_keys() {
  read_issuer
  is_managed "$cluster_issuer" || return 0

  option=--jwks-url
  [ -z "$config" ] || option="--replace-keys --jwks-url"
  cat >&2 <<EOF
WARNING: this cluster can rotate its keys by itself. The controller then loses its login, and new pods wait. Run this
script with $option URL. The URL is the jwks_uri in ${cluster_issuer%/}/.well-known/openid-configuration

EOF
}

# Stops if this cluster's controller is that of another installation. Two releases in one cluster have different accounts.
check_other_installations() {
  remedy="Check INSTALLATION and the context of kubectl."

  for name in $(other_installations); do
    if echo "$controllers" | grep -q "^$namespace $name "; then
      mismatch "the controller $namespace/$service of this cluster uses the installation $name, and not $installation. $remedy"
      continue
    fi

    [ "$(cluster_of "$name")" = same ] && [ "$(controller_of "$name")" = "$namespace:$account" ] || continue
    if [ -n "$config" ]; then
      mismatch "this cluster has the installation $name, and $installation belongs to another cluster. $remedy"
    else
      warn "this cluster already has the installation $name, with the same controller. $remedy"
    fi
  done
}

# Stops unless this run may give Vault other keys than it has.
check_replacement() {
  if [ -z "$replace_keys" ]; then
    stop "auth/$jwt has none of these keys, and may belong to another cluster. The cluster is $cluster_name, and Vault is \
$VAULT_ADDR. For a second cluster, set INSTALLATION to another name, and KV_MOUNT to a store of its own. Only for the same \
cluster, pass --replace-keys: the cluster with the old keys of $installation loses its login. This Vault has: \
$(in_one_line "$installations")."
  fi
  check_other_installations

  read_role_ids
  if [ "$(compare_role_ids "$installation")" = other ]; then
    mismatch "the role_ids in this cluster are not those of auth/$installation in this Vault, so it uses another installation. \
Check VAULT_ADDR, INSTALLATION and the context of kubectl."
  else
    warn "the cluster with the old keys of $installation loses its login. This Vault has: $(in_one_line "$installations")."
  fi
}

# Sets $config to that of the JWT mount, $key_source to its new keys, and $keys_record to the same for the record.
check_keys() {
  config=$(run "$vault" read -format=json "auth/$jwt/config")
  old_url=$(field_of "$config" jwks_url)

  relation=unknown
  if [ -z "$jwks_url$replace_keys" ] && [ -n "$old_url" ]; then
    jwks_url=$old_url
    relation=$(compare_keys_url "$old_url")
    if [ "$relation" = unknown ]; then
      warn "nothing shows that this cluster has the keys at $old_url. Vault keeps that URL. For a second cluster, set \
INSTALLATION to another name."
      relation=same
    fi
  elif [ -n "$jwks_url" ]; then
    [ "$jwks_url" != "$old_url" ] || relation=same
  else
    [ -n "$cluster_keys" ] || cluster_jwks=$(run kubectl get --raw /openid/v1/jwks)
    keys=$(printf '%s\n' "$cluster_jwks" | awk -f "$here/jwks-to-pem.awk")
    cluster_keys=$(echo "$keys" | key_ids)
    relation=$(compare_keys "$(printf '%s\n' "$config" | key_ids)")
  fi

  if [ -z "$config" ]; then
    check_new_installation
  elif [ "$relation" != same ]; then
    check_replacement
  fi

  if [ -n "$jwks_url" ]; then
    key_source=jwks_url=$jwks_url
    keys_record=cluster_keys_url=$jwks_url
    other_record=cluster_keys=
  else
    key_source=jwt_validation_pubkeys=$(echo "$keys" | sed '$!s/END PUBLIC KEY-----/&,/')
    keys_record=cluster_keys=$cluster_keys
    other_record=cluster_keys_url=
    warn_of_rotating_keys
  fi
}

# The chart may be installed first, and a cluster may move to another Vault. So a running controller is only a hint.
check_new_installation() {
  check_other_installations

  if echo "$controllers" | grep -q "^$namespace $installation " && ! controller_uses_this_vault; then
    warn "this cluster already has a controller, whose Vault is at ${used_addr:-an unknown address}. This run sets up a new \
installation in $VAULT_ADDR."
  fi
}

#  bound_subject    only its service account
#  bound_audiences  only the token that the chart mounts for Vault, and no token that it sends elsewhere
#  token_max_ttl    it logs in again by itself, so a stolen token can expire soon
plan_controller_login() {
  [ -n "$jwt_mount" ] || plan_auth_mount "$jwt" jwt -description="$description"

  # Vault replaces the whole configuration, so an operator's other settings are written again.
  set -- "$key_source"
  for field in bound_issuer jwt_supported_algs default_role ${jwks_url:+jwks_ca_pem}; do
    value=$([ -z "$config" ] || run "$vault" read -field="$field" "auth/$jwt/config")
    [ "$field" != jwt_supported_algs ] || value=$(echo "$value" | sed 's/[][]//g; y/ /,/')
    [ -z "$value" ] || set -- "$@" "$field=$value"
  done
  needs update "auth/$jwt/config"
  plan change "$vault" write "auth/$jwt/config" "$@"
  [ -z "$approle_mount" ] || plan write_record "$keys_record" "$other_record"

  role_path=auth/$jwt/role/kubernetes-vault
  subject=system:serviceaccount:$namespace:$account
  if [ -n "$stated_account" ] && [ "${controller%:*}" = "$namespace" ] && [ "${controller#*:}" != "$account" ]; then
    needs update "$role_path"
    plan change "$vault" write "$role_path" role_type=jwt bound_subject="$subject"
    return
  fi

  plan_role "$role_path" role_type=jwt user_claim=sub bound_subject="$subject" bound_audiences=kubernetes-vault-login \
    token_policies="$installation-controller" token_ttl=1h token_max_ttl=1h
}
