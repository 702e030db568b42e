#!/bin/sh
# Writes the role_ids from Vault into the cluster, after a namespace or the cluster was created again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [NAMESPACE]

Writes the role_id of each application of NAMESPACE into the ConfigMap there. Without NAMESPACE, it does so in all
namespaces that exist. It changes nothing in Vault.

  --apply             change the cluster. Without it, the script only prints what it would change

  VAULT_ADDR          Vault's address
  VAULT_TOKEN         a token that may administer Vault
  INSTALLATION        as for install.sh; default: kubernetes-vault
  SERVICE             as for install.sh; default: kubernetes-vault
  ROLE_ID_CONFIGMAP   the chart's injection.roleIdConfigMap; default: kubernetes-vault-role-ids

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

apply=
for argument; do
  shift
  case $argument in
    --apply) apply=yes ;;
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
only=${1:-}
[ $# = 0 ] || check_name NAMESPACE "$only"

check_installation
namespaces=$(run kubectl get namespace "$@" -o name)
roles=$(run "$vault" list "auth/$installation/role")
# The AppRoles that add-application.sh creates.
roles=$(echo "$roles" | grep -x "${only:-[a-z0-9-]*}\.[a-z0-9-]*") ||
  stop "auth/$installation has no application${only:+ of the namespace $only}. Add one with add-application.sh."

has_skipped=
for name in $roles; do
  app_namespace=${name%.*}
  name_application "$app_namespace" "${name#*.}"
  if echo "$namespaces" | grep -qxF "namespace/$app_namespace"; then
    publish_role_id "$app_namespace" > /dev/null
    if [ -n "$gone" ]; then
      echo "Skipped $approle, because $gone. Run this again if it comes back."
      has_skipped=yes
    elif [ -z "$dry_run" ]; then
      echo "Restored $approle"
    fi
  else
    echo "Skipped $approle, because its namespace does not exist. Run this again when it does."
  fi
done
[ -z "$only" ] || [ -z "$has_skipped" ] || stop "not all role_ids of the namespace $only are restored."
[ -n "$apply" ] || printf '\nNothing was changed. To write the role_ids, run this again with --apply.\n'
