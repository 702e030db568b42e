# shellcheck shell=sh disable=SC2154,SC2034
# The roles for pods with the label vault-role.

# All roles of a mount share one alias for each service account, and each login replaces the alias's metadata. So a role
# without these mappings takes the namespace and the account out of the policy of that account's other tokens.
NAMESPACE_CLAIM=/kubernetes.io/namespace
ACCOUNT_CLAIM=/kubernetes.io/serviceaccount/name

# warn_without_mappings PATH ROLE: ROLE is the output of `vault read`.
warn_without_mappings() {
  case $2 in *"$NAMESPACE_CLAIM:namespace"*"$ACCOUNT_CLAIM:service_account"*) return ;; esac

  warn "$1 lacks the claim_mappings of the role applications. After a login with it, the same service account's tokens from \
applications cannot read their secrets. To add them: $vault write $1 role_type=jwt \
bound_claims_type=$(echo "$2" | awk '$1 == "bound_claims_type" { print $2 }') \
claim_mappings=$NAMESPACE_CLAIM=namespace claim_mappings=$ACCOUNT_CLAIM=service_account"
}

check_store_for_applications() {
  check_default_store

  # In version 1, the paths of a namespace named "data" become those of all others when the store is upgraded.
  case $kv_mount in
    '' | *'"version": "2"'*) ;;
    *) stop "--service-account-login needs KV version 2 at $kv/. Set KV_MOUNT, or run: $vault kv enable-versioning $kv/" ;;
  esac
}

# The policy names no pod, because the pods of a service account share an alias.
applications_policy() {
  found=$(mount_of auth "$jwt") || exit
  accessor=$(field_of "$found" accessor)

  metadata=identity.entity.aliases.${accessor:-ACCESSOR_OF_THE_JWT_MOUNT}.metadata
  own="$kv/data/{{$metadata.namespace}}/{{$metadata.service_account}}"
  printf 'path "%s" {\n  capabilities = ["read"]\n}\n' "$own" "$own/*"
}

# A new mount has its accessor only after the earlier steps.
write_applications_policy() {
  content=$(applications_policy)
  printf '%s\n' "$content" | change "$vault" policy write "$installation-applications" -
}

# One role for all pods.
plan_applications_role() {
  content=$(applications_policy)
  if lacks_policy "$installation-applications" "$content" "$vault policy delete $installation-applications"; then
    needs update "sys/policies/acl/$installation-applications"
    plan write_applications_policy
  fi

  plan_role "auth/$jwt/role/applications" role_type=jwt user_claim=sub bound_audiences=kubernetes-vault-applications \
    claim_mappings="$NAMESPACE_CLAIM=namespace" claim_mappings="$ACCOUNT_CLAIM=service_account" \
    token_policies="$installation-applications" token_ttl=1h token_max_ttl=24h

  [ -n "$jwt_mount" ] || return 0
  for name in $("$vault" list "auth/$jwt/role" 2> /dev/null | sed 1,2d); do
    case $name in applications | kubernetes-vault | kubernetes-vault-watcher) continue ;; esac
    role=$("$vault" read "auth/$jwt/role/$name" 2> /dev/null) || continue
    case $role in *kubernetes-vault-applications*) warn_without_mappings "auth/$jwt/role/$name" "$role" ;; esac
  done
}

# Warns of the roles of Vault's Kubernetes auth that accept a token with any audience. Sets $roles_have_audience to true
# only if it could read all roles, and found none.
check_audiences() {
  roles_have_audience=true
  open_roles=

  for mount in $(printf '%s\n' "$auth_mounts" | awk -F '"' '/^  "/ { path = $2 } /^    "type": "kubernetes"/ { print path }'); do
    if ! names=$("$vault" list "auth/${mount}role" 2>&1); then
      case $names in "No value found"*) ;; *) roles_have_audience=false ;; esac
      continue
    fi

    for name in $(echo "$names" | sed 1,2d); do
      role=$("$vault" read -format=json "auth/${mount}role/$name" 2> /dev/null) || role=
      case $role in
        *'"audience": "'[!\"]*) continue ;;
        ?*) open_roles=$(add_line "$open_roles" "  auth/${mount}role/$name") ;;
      esac
      roles_have_audience=false
    done
  done

  [ -z "$open_roles" ] || cat >&2 <<EOF

WARNING: these roles have no audience, so they accept the token that a pod shows to the controller. The controller could
log in as that pod. Set \`audience\` on each role that pods of this cluster use (docs/security.md):

$open_roles
EOF
}
