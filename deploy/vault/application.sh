# shellcheck shell=sh disable=SC2154,SC2034
# Adds and removes the objects of an application. The scripts source common.sh first.

. "$here/installation.sh"
. "$here/application-policy.sh"
. "$here/tokens.sh"

check_variables
needs_kubectl

# name_application NAMESPACE NAME
name_application() {
  # Without dots and capitals, no two applications have the same AppRole: Vault ignores the letter case of its name.
  check_name NAMESPACE "$1"
  check_name NAME "$2"

  app_namespace=$1
  app=$2
  approle=$1.$2
}

# Sets the names of $approle's objects in the installation.
locate_application() {
  role_path=auth/$installation/role/$approle
  policy_name=$(policy_name_of "$approle")
}

# plan_approle PATH POLICY
#  secret_id_num_uses=1  a secret_id is good for one login, so that a stolen one is noticed
#  secret_id_ttl         an unused one expires by itself
#  token_period          `keep` renews the token without a limit, so its leases never end early. The token survives a
#                        Vault that is sealed for three hours. Without `keep`, it expires after six hours
plan_approle() {
  plan_role "$1" token_policies="$2" bind_secret_id=true secret_id_num_uses=1 secret_id_ttl=10m token_period=6h
  stop_if_permissions_differ "${1##*/}"
}

# plan_addition GRANTS REPLACE: sets $had_approle, and $grants to all that the application has afterwards.
plan_addition() {
  locate_application
  had_approle=$(run "$vault" read "$role_path")

  # A new AppRole must never have the old rules of a policy that is being replaced.
  if [ -n "$had_approle" ]; then
    plan_approle "$role_path" "$policy_name"
    plan_application_policy "$1" "$2" "$had_approle"
  else
    plan_application_policy "$1" "$2" ''
    plan_approle "$role_path" "$policy_name"
  fi

  needs read "$role_path/role-id"
  needs_role_id_permissions "$app_namespace"
  plan publish_new_role_id
}

# needs_role_id_permissions NAMESPACE
needs_role_id_permissions() {
  needs_in_cluster create configmaps -n "$1"
  needs_in_cluster patch "configmaps/$configmap" -n "$1"
}

publish_new_role_id() {
  publish_role_id "$app_namespace"
  [ -z "$gone" ] || stop "$approle is not ready, because $gone. Run this again, or run remove-application.sh."
}

# publish_role_id NAMESPACE: writes the role_id of $approle into the ConfigMap. Sets $gone to the cause if something was
# deleted meanwhile.
publish_role_id() {
  gone=
  if [ -n "$dry_run" ]; then
    echo "Would write its role_id into the ConfigMap $1/$configmap, as $approle" >&2
    return
  fi
  # Vault generates a random role_id, but an existing AppRole may have another one.
  role_id=$(run "$vault" read -field=role_id "$role_path/role-id")
  if [ -z "$role_id" ]; then
    gone="its AppRole was deleted"
    return
  fi
  case $role_id in "$approle" | "${approle#*.}" | *[!A-Za-z0-9_.-]*)
    stop "the role_id of $approle is its name, or has unusual characters. Set a random one, and run this again: \
$vault write $role_path/role-id role_id=\$(uuidgen)"
  esac
  # The API server merges one key atomically, so other keys stay, also if another run writes at the same time.
  if_present run kubectl -n "$1" create configmap "$configmap"
  if [ -n "$is_gone" ]; then
    gone="its namespace was deleted"
    return
  fi
  if_present run kubectl -n "$1" patch configmap "$configmap" --type=merge \
    -p "{\"data\": {\"$approle\": \"$role_id\"}}"
  [ -z "$is_gone" ] || gone="the ConfigMap $1/$configmap was deleted"
}

# Plans the steps that lock $approle out at once. Sets $had_approle.
plan_approle_deletion() {
  locate_application
  had_approle=$(run "$vault" read "$role_path")
  policy=$(read_policy "$policy_name")

  # The policy comes first, because only the AppRole shows a second run that the policy is this application's.
  if [ -n "$policy" ] && has_policy "$had_approle" "$policy_name"; then
    plan_policy_deletion "$policy_name"
  elif [ -n "$policy" ]; then
    left_alone "the policy $policy_name, which no AppRole $approle has" "$vault policy delete $policy_name"
  fi

  [ -z "$had_approle" ] || plan_deletion "$role_path"
}

# is_application_token TOKEN
is_application_token() {
  is_login "$1" "$installation" role_name "$approle"
}

# Plans the removal of all that plan_addition has created.
plan_removal() {
  published=$(run kubectl -n "$app_namespace" get configmap "$configmap" --ignore-not-found -o name)
  [ -z "$published" ] || needs_in_cluster patch "configmaps/$configmap" -n "$app_namespace"

  plan_approle_deletion

  # A token would get the permissions of the next policy with its name.
  plan_revocation is_application_token

  # This comes last, so that no error of the cluster leaves a token valid. The namespace may have been deleted meanwhile.
  if [ -n "$published" ]; then
    plan if_present change kubectl -n "$app_namespace" patch configmap "$configmap" --type=merge \
      -p "{\"data\": {\"$approle\": null}}"
  fi
}
