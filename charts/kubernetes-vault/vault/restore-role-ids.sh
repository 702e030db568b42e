#!/bin/sh
# Writes the role_ids from Vault into the cluster, after a namespace or the cluster was created again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--force] [NAMESPACE]

Writes the role_id of each application of NAMESPACE into the ConfigMap there. Without NAMESPACE, it does so in all
namespaces that exist. It changes nothing in Vault.

  --apply             change the cluster. Without it, the script only prints what it would change
  --force             go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR          Vault's address
  VAULT_TOKEN         a token with the rules of administrator-policy.sh
  INSTALLATION        default: the installation of kubectl's cluster
  SERVICE             as for install.sh; default: that of the installation
  ROLE_ID_CONFIGMAP   the chart's injection.roleIdConfigMap; default: kubernetes-vault-role-ids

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
[ $# -le 1 ] || usage_error "it takes one argument at most, NAMESPACE"

here=$(dirname "$0")
. "$here/common.sh"
. "$here/application.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
only_adds=yes
only=${1:-}
[ $# = 0 ] || check_name NAMESPACE "$only"

app_namespace=$only
use_installation
namespaces=$(run kubectl get namespace "$@" -o name)
roles=$(run "$vault" list "auth/$installation/role")
# The AppRoles that add-application.sh creates.
roles=$(echo "$roles" | grep -x "${only:-[a-z0-9-]*}\.[a-z0-9-]*") ||
  stop "auth/$installation has no application${only:+ of the namespace $only}. Add one with add-application.sh."

# restore APPROLE
restore() {
  name_application "${1%.*}" "${1#*.}"
  locate_application

  publish_role_id "$app_namespace" > /dev/null
  if [ -n "$gone" ]; then
    echo "Skipped $approle, because $gone. Run this again if it comes back."
    has_skipped=yes
  elif [ -z "$dry_run" ]; then
    echo "Restored $approle"
  fi
}

show_installation

# A user who may write in all namespaces needs no question for each.
may_write_everywhere=
if [ "$(ask_cluster auth can-i create configmaps -A) $(ask_cluster auth can-i patch configmaps -A)" = "yes yes" ]; then
  may_write_everywhere=yes
fi

for name in $roles; do
  if has_line "$namespaces" "namespace/${name%.*}"; then
    [ -n "$may_write_everywhere" ] || needs_role_id_permissions "${name%.*}"
    needs read "auth/$installation/role/$name/role-id"
    plan restore "$name"
  else
    plan echo "Skipped $name, because its namespace does not exist. Run this again when it does."
  fi
done

has_skipped=
run_plan

[ -z "$only" ] || [ -z "$has_skipped" ] || stop "not all role_ids of the namespace $only are restored."
[ -n "$apply" ] || printf '\nNothing was changed. To write the role_ids, run this again with --apply.\n'
