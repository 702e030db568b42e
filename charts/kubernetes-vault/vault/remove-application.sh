#!/bin/sh
# Removes what add-application.sh has created, and revokes what the application holds. You can run it again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--force] NAMESPACE NAME

Deletes the AppRole NAMESPACE.NAME, its policy, and its role_id in the cluster. Revokes its tokens, and with them its leases.
Its secrets stay.

  --apply             change Vault and the cluster. Without it, the script only prints what it would change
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
[ $# = 2 ] || usage_error "it needs two arguments, NAMESPACE and NAME"

here=$(dirname "$0")
. "$here/common.sh"
. "$here/application.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
name_application "$1" "$2"

use_installation
show_installation
plan_removal
run_plan

if [ -z "$had_approle" ] && [ "$revoked" = 0 ]; then
  printf '\nVault has nothing of %s in auth/%s.\n' "$approle" "$installation"
elif [ -z "$apply" ]; then
  printf '\nNothing was changed. To remove the application, run this again with --apply.\n'
else
  printf '\nThe application is removed. Revoked tokens: %s. Its secrets stay.\n' "$revoked"
fi
