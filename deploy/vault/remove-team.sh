#!/bin/sh
# Removes what add-team.sh has created, and revokes what the team's pods hold. You can run it again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--force] TEAM

Deletes the team's roles and policies, the AppRoles of its namespaces, and THE NAMESPACES TEAM AND TEAM--* WITH ALL THAT IS IN
THEM. Revokes the tokens of its pods, and with them their leases. Its secrets stay.

  --apply        change Vault and the cluster. Without it, the script only prints what it would change
  --force        go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR     Vault's address
  VAULT_TOKEN    a token with the rules of administrator-policy.sh
  INSTALLATION   default: the installation of kubectl's cluster

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

apply=
is_forced=
for argument; do
  shift
  case $argument in
    --apply) apply=yes ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    -*) usage_error "unknown option $argument" ;;
    *) set -- "$@" "$argument" ;;
  esac
done
[ $# = 1 ] || usage_error "it needs one argument, TEAM"

here=$(dirname "$0")
. "$here/common.sh"
. "$here/team.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
needs_evidence=yes

# is_team_token TOKEN
is_team_token() {
  for name in $(field_of "$1" role_name); do
    case $name in
      "$previews" | "$team"--*.*) ;;
      "$team".*) [ -z "$is_foreign" ] || [ "$name" = "$team.apps" ] || continue ;;
      *) continue ;;
    esac
    is_login "$1" "$installation" role_name "$name" && return
  done

  is_login "$1" "$jwt" role "$previews" && return

  # The role `applications` puts the pod's namespace into the token's metadata.
  name=$(field_of "$1" namespace)
  case $name in
    "$team"--*) ;;
    "$team") [ -z "$is_foreign" ] || return 1 ;;
    *) return 1 ;;
  esac
  is_login "$1" "$jwt" namespace "$name"
}

plan_roles() {
  roles=$(run "$vault" list "auth/$installation/role")
  own="$team(--[a-z0-9-]*)?\.[a-z0-9-]+"
  [ -z "$is_foreign" ] || own="$team\.apps|$team--[a-z0-9-]*\.[a-z0-9-]+"

  for approle in $(echo "$roles" | grep -xE "$own"); do
    plan_approle_deletion
  done
  ! has_line "$roles" "$previews" || plan_deletion "auth/$installation/role/$previews"

  role=$(run "$vault" read "auth/$jwt/role/$previews")
  [ -z "$role" ] || plan_deletion "auth/$jwt/role/$previews"

  policy=$(read_policy "$previews_policy")
  [ -z "$policy" ] || plan_policy_deletion "$previews_policy"
}

# The pipeline may create a preview until its permission is gone, so the previews are listed again.
delete_namespaces() {
  namespaces=$(run kubectl get namespaces -o name)
  pattern="namespace/$team--.*"
  [ -n "$is_foreign" ] || pattern="$pattern|namespace/$team"

  for name in $(echo "$namespaces" | grep -xE "$pattern"); do
    change kubectl delete --ignore-not-found --wait=false "$name"
  done
}

plan_cluster() {
  binding=$(read_binding clusterrolebinding "$previews")
  if [ -n "$binding" ]; then
    plan_kubectl_deletion "clusterrolebinding/$previews"
  fi

  for name in $preview_namespaces ${owns_namespace:+"$team"}; do
    run kubectl delete --ignore-not-found --dry-run=server "namespace/$name" > /dev/null
  done
  plan delete_namespaces
}

name_team "$1"
read_team
show_installation

if [ -z "$is_team" ]; then
  echo "Nothing was changed: $installation has no team $team, because Vault has no policy $developers_policy."
  exit 0
fi

# The RoleBinding goes with the namespace, so the marker remembers it for a second run.
marker="# remove-team.sh is removing this team"
[ "$is_team" != "$marker, with its namespace." ] || owns_namespace=$has_team_namespace

# The commands of an earlier manual went on after Kubernetes had refused a name that was taken.
is_foreign=
if [ -n "$has_team_namespace" ] && [ -z "$owns_namespace" ]; then
  is_foreign=yes
  left_alone "the namespace $team and its applications, because it has no RoleBinding for the group team:$team" \
    "kubectl delete namespace $team"
else
  marker="$marker, with its namespace"
fi

# The developers lose their access first, but the policy stays until the end, so that a second run finds the team.
plan_policy_write "$developers_policy" "$marker."
plan_roles
plan_cluster
plan_revocation is_team_token
plan_policy_deletion "$developers_policy"
run_plan

if [ -z "$apply" ]; then
  printf '\nNothing was changed. To remove the team, run this again with --apply.\n'
  exit 0
fi

cat <<EOF

The team is removed, and Kubernetes is deleting its namespaces. Revoked tokens: $revoked. Its secrets stay.

If your values file has the binding $previews, or a namespace of the team in watcher.namespaces, remove that now.
Never give the name to another team, because a token of the old team would get the new team's permissions.
EOF
