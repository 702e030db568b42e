# shellcheck shell=sh disable=SC2154,SC2034
# Shared by add-team.sh and remove-team.sh, which source common.sh first.

. "$here/application.sh"

# A label value has 63 characters, and that of the previews is TEAM--previews.
MAX_TEAM_LENGTH=53
# The API server remembers who has created a namespace. That lets a second run go on where the first one has failed.
FIELD_MANAGER=kubernetes-vault-add-team

# name_team TEAM
name_team() {
  team=$1
  check_name TEAM "$team"

  case $team in
    *--*) stop "TEAM must not have two hyphens in a row, because they separate the team from the name of a preview." ;;
    data) stop "TEAM must not be data, because that word is part of the API of KV version 2." ;;
    kube-*) stop "TEAM must not start with kube-, because Kubernetes reserves these namespaces." ;;
  esac
  [ ${#team} -le "$MAX_TEAM_LENGTH" ] || stop "TEAM must have at most $MAX_TEAM_LENGTH characters."

  app_namespace=$team
  previews=$team--previews
}

# Finds the installation, and reads what the team has there and in the cluster.
read_team() {
  use_installation
  has_line "$installations" "$installation" ||
    stop "install.sh did not create auth/$installation, and teams need such an installation. See docs/install.md."

  developers_policy=$(policy_name_of "$team--developers")
  previews_policy=$(policy_name_of "$previews")

  # It is the first object that a team gets, and the last that it loses.
  is_team=$(read_policy "$developers_policy")

  namespaces=$(run kubectl get namespaces -o name)
  preview_namespaces=$(echo "$namespaces" | sed -n "s|^namespace/\($team--.*\)|\1|p")

  has_team_namespace=
  owns_namespace=
  team_binding=
  has_line "$namespaces" "namespace/$team" || return 0

  has_team_namespace=yes
  team_binding=$(read_binding rolebinding team -n "$team")
  managers=$(run kubectl get namespace "$team" --show-managed-fields -o 'jsonpath={.metadata.managedFields[*].manager}')
  case "$team_binding $managers" in
    *"team:$team "* | *"$FIELD_MANAGER"*) owns_namespace=yes ;;
  esac
}

# read_binding KIND NAME [OPTION...]: prints its role and its subjects, or nothing if it does not exist.
read_binding() {
  run kubectl get "$@" --ignore-not-found -o 'jsonpath={.roleRef.name} {.subjects[*].name}'
}
