#!/bin/sh
# Adds a team, which then adds its own applications and previews: docs/many-teams.md.
# You can run it again: it only adds what is missing.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] --login approle|service-account [OPTION]... TEAM

Creates the namespace TEAM, in which the group team:TEAM may edit, and the policy TEAM--developers for the team's secrets. The
group previews:TEAM may create the namespaces TEAM--*, whose pods can read only KV_MOUNT/TEAM--previews.

  --apply               change Vault and the cluster. Without it, the script only prints what it would change
  --login LOGIN         how the team's pods log in. service-account needs install.sh --service-account-login
  --take-over           give the team the namespaces and secrets that already have its name
  --group-prefix TEXT   what your API server puts before the name of a group, such as oidc:
  --force               go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR     Vault's address
  VAULT_TOKEN    a token with the rules of administrator-policy.sh
  INSTALLATION   default: the installation of kubectl's cluster
  KV_MOUNT       the KV store, of version 2; default: that of the installation

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

apply=
login=
take_over=
group_prefix=
is_forced=
names=0
while [ $# != 0 ]; do
  case $1:$# in --login:1 | --group-prefix:1) usage_error "$1 needs a value" ;; esac

  case $1 in
    --apply) apply=yes ;;
    --login) login=$2 && shift ;;
    --take-over) take_over=yes ;;
    --group-prefix) group_prefix=$2 && shift ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    -*) usage_error "unknown option $1" ;;
    *) team=$1 && names=$((names + 1)) ;;
  esac
  shift
done
[ "$names" = 1 ] || usage_error "it needs one argument, TEAM"
case $login in approle | service-account) ;; *) usage_error "it needs --login approle or --login service-account" ;; esac

here=$(dirname "$0")
. "$here/common.sh"
. "$here/team.sh"
. "$here/service-account-login.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
needs_evidence=yes

name_team "$team"
case $group_prefix in *[!A-Za-z0-9_.:/@\#-]*) stop "--group-prefix must have only letters, digits and _.:/@#-" ;; esac

# Stops if the team would get something that belongs to others.
check_name_is_free() {
  controller=$(controller_of "$installation")
  [ "$team" != "${controller%:*}" ] || stop "$team is the controller's namespace, whose editors can log in as each application."
  [ -z "$take_over" ] || return 0

  remedy="Choose another name. If that belongs to this team, pass --take-over."
  [ -z "$has_team_namespace" ] || { [ -n "$owns_namespace" ] && [ -n "$is_team" ]; } ||
    stop "the namespace $team exists, and the team would get its pods and its secrets. $remedy"
  [ -z "$is_team" ] || return 0

  [ -z "$preview_namespaces" ] || stop "these namespaces would become previews: $(in_one_line "$preview_namespaces"). $remedy"

  directories=$(run "$vault" list "$kv/metadata")
  for directory in "$team/" "$previews/"; do
    ! has_line "$directories" "$directory" || stop "Vault has secrets in $kv/$directory, which the team could read. $remedy"
  done

  roles=$(run "$vault" list "auth/$installation/role")
  roles=$(echo "$roles" | grep -E "^$team(\.|--)") || return 0
  stop "the team could use these AppRoles: $(in_one_line "$roles"). $remedy"
}

# A rule with + would lose against any other policy's rule for the whole store, so each endpoint has its own. The rule for
# metadata/ lets people find their directory in Vault's UI.
developers_rules() {
  for endpoint in data metadata subkeys delete undelete destroy; do
    for directory in "$team" "$previews"; do
      echo "path \"$kv/$endpoint/$directory/*\" { capabilities = [\"create\", \"read\", \"update\", \"patch\", \"delete\", \"list\"] }"
    done
  done

  echo "path \"$kv/metadata/\" { capabilities = [\"list\"] }"
  echo "path \"auth/$installation/role/$previews/role-id\" { capabilities = [\"read\"] }"
}

# The Pod Security label keeps the team's pods away from the node, where the secrets of other teams are.
plan_namespace() {
  label=pod-security.kubernetes.io/enforce

  if [ -z "$has_team_namespace" ]; then
    manifest="{apiVersion: v1, kind: Namespace, metadata: {name: \"$team\", labels: {$label: baseline}}}"
    printf -- '---\n%s\n' "$manifest" | run kubectl create --dry-run=server -f - > /dev/null
    plan create_namespace "$manifest"
    return
  fi

  state=$(run kubectl get namespace "$team" -o 'jsonpath={.status.phase}:{.metadata.labels.pod-security\.kubernetes\.io/enforce}')
  case $state in
    Terminating:*) stop "the namespace $team is being deleted. Run this again when it is gone." ;;
    *:baseline | *:restricted) ;;
    *:)
      run kubectl label namespace "$team" "$label=baseline" --dry-run=server > /dev/null
      plan change kubectl label namespace "$team" "$label=baseline"
      ;;
    *) stop "the namespace $team allows privileged pods, which could read the secrets of other teams. Set its label $label \
to baseline." ;;
  esac
}

# create_namespace MANIFEST
create_namespace() {
  created=$(printf -- '---\n%s\n' "$1" | change kubectl create "--field-manager=$FIELD_MANAGER" -f -)
  [ -n "$created$dry_run" ] || stop "another user has just created the namespace $team. Run remove-team.sh, and choose another name."
  [ -z "$created" ] || echo "$created"
}

plan_role_binding() {
  group=${group_prefix}team:$team
  if [ -n "$team_binding" ]; then
    [ "$team_binding" = "edit $group" ] ||
      left_alone "the RoleBinding $team/team, which has another role or group" "kubectl -n $team edit rolebinding team"
    return
  fi

  set -- kubectl -n "$team" create rolebinding team --clusterrole=edit "--group=$group"
  if [ -n "$has_team_namespace" ]; then
    run "$@" --dry-run=server > /dev/null
  else
    needs_in_cluster create rolebindings -n "$team"
    check_may_bind_edit
  fi
  plan change "$@"
}

# The API server cannot try a RoleBinding in a namespace that does not exist yet. A user who may not bind the role must have
# its permissions, of which this asks for one.
check_may_bind_edit() {
  [ "$(ask_cluster auth can-i bind clusterroles/edit -n "$team")" != yes ] || return 0
  needs_in_cluster create pods -n "$team"
}

# Sets $has_previews if the group may create namespaces afterwards.
plan_cluster_role_binding() {
  has_previews=$(run kubectl get clusterrole previews --ignore-not-found -o name)
  [ -n "$has_previews" ] || return 0

  limit=$(run kubectl get validatingadmissionpolicy/previews validatingadmissionpolicybinding/previews --ignore-not-found -o name)
  [ "$(echo "$limit" | grep -c .)" = 2 ] ||
    stop "the ClusterRole previews reaches all namespaces, because its admission policy is missing. Apply the chart's \
examples/previews.yaml."

  group=${group_prefix}previews:$team
  binding=$(read_binding clusterrolebinding "$previews")
  if [ -n "$binding" ]; then
    [ "$binding" = "previews $group" ] ||
      left_alone "the ClusterRoleBinding $previews, which has another role or group" "kubectl edit clusterrolebinding $previews"
    return
  fi

  set -- kubectl create clusterrolebinding "$previews" --clusterrole=previews "--group=$group"
  run "$@" --dry-run=server > /dev/null
  plan change "$@"
}

# The role `applications` serves the team's production. This one accepts each pod in a namespace TEAM--*.
plan_service_account_role() {
  role=$(run "$vault" read "auth/$jwt/role/applications")
  [ -n "$role" ] ||
    stop "Vault has no role auth/$jwt/role/applications. Create it: sh $here/install.sh --apply --service-account-login"

  path=auth/$jwt/role/$previews
  role=$(run "$vault" read "$path")
  if [ -n "$role" ]; then
    warn_without_mappings "$path" "$role"
    role_remedy="$vault delete $path"
    compare_role "$role" "$path" user_claim=sub bound_audiences=kubernetes-vault-applications bound_claims_type=glob \
      "bound_claims=$NAMESPACE_CLAIM=$team--*" "token_policies=$previews_policy"
    return
  fi

  needs create "$path"
  plan with_input "{
  \"role_type\": \"jwt\",
  \"user_claim\": \"sub\",
  \"bound_audiences\": [\"kubernetes-vault-applications\"],
  \"bound_claims_type\": \"glob\",
  \"bound_claims\": {\"$NAMESPACE_CLAIM\": \"$team--*\"},
  \"claim_mappings\": {\"$NAMESPACE_CLAIM\": \"namespace\", \"$ACCOUNT_CLAIM\": \"service_account\"},
  \"token_policies\": [\"$previews_policy\"],
  \"token_ttl\": \"1h\",
  \"token_max_ttl\": \"24h\"
}" change "$vault" write "$path" -
}

plan_approles() {
  plan_approle "auth/$installation/role/$previews" "$previews_policy"

  name_application "$team" apps
  wanted=$(wanted_grants --read "$kv/$team/*")
  plan_addition "$wanted" ''
}

read_team
find_kv_store
check_default_store
read_kv_store
[ "$data" = "$kv/data" ] || stop "teams need KV version 2 at $kv/. Set KV_MOUNT, or run: $vault kv enable-versioning $kv/"
check_name_is_free
show_installation "with the KV store $kv/"

plan_policy "$developers_policy" "$(developers_rules)" "$vault policy delete $developers_policy"
plan_namespace
plan_role_binding
plan_cluster_role_binding
plan_policy "$previews_policy" "path \"$kv/data/$previews/*\" { capabilities = [\"read\"] }" "$vault policy delete $previews_policy"
if [ "$login" = approle ]; then plan_approles; else plan_service_account_role; fi
stop_if_permissions_differ "the team $team"
run_plan

if [ -z "$apply" ]; then
  printf '\nNothing was changed. To add the team, run this again with --apply.\n'
  exit 0
fi

cat <<EOF

The team $team is ready. Give it the policy $developers_policy in the auth method with which people log in to Vault. Its
secrets are below $kv/$team/, and those of its previews below $kv/$previews/.
EOF
[ -n "$has_previews" ] || cat <<EOF

The team cannot create previews by itself. To allow that, apply the chart's examples/previews.yaml, and run this again.
EOF
[ "$login" != approle ] || cat <<EOF

Its previews need this entry below \`bindings\` in your values file:

bindings:
  $previews: {approles: ["$previews"], namespaces: ["$team--*"], authenticated: true}
EOF
