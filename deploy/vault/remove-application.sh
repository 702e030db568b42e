#!/bin/sh
# Removes what add-application.sh has created, and revokes what the application holds. You can run it again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] NAMESPACE NAME

Deletes the AppRole NAMESPACE.NAME, its policy, and its role_id in the cluster. Revokes its tokens, and with them its leases.
Its secrets stay.

  --apply             change Vault and the cluster. Without it, the script only prints what it would change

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
[ $# = 2 ] || usage_error "it needs two arguments, NAMESPACE and NAME"

here=$(dirname "$0")
. "$here/common.sh"
. "$here/application.sh"
[ -n "$apply" ] || dry_run=yes
name_application "$1" "$2"

# Everything is read and checked first, so that an error leaves nothing half done.
check_installation
role=$(run "$vault" read "$role_path")
policy=$(run "$vault" read -field=policy "sys/policies/acl/$policy_name")
published=$(run kubectl -n "$1" get configmap "$configmap" --ignore-not-found -o name)
run "$vault" list auth/token/accessors > /dev/null

# These come first, because they lock the application out at once.
[ -z "$role" ] || change "$vault" delete "$role_path"
[ -z "$policy" ] || change "$vault" policy delete "$policy_name"

# A token would get the permissions of the next policy with its name. Vault cannot list the tokens of one AppRole.
accessors=$(run "$vault" list auth/token/accessors)
accessors=$(echo "$accessors" | sed 1,2d)
echo "Looking for its tokens among the $(echo "$accessors" | grep -c .) in Vault." >&2
revoked=0
for accessor in $accessors; do
  token=$(run "$vault" token lookup -format=json -accessor "$accessor")
  case $token in *"\"role_name\": \"$approle\""*"\"path\": \"auth/$installation/login\""*)
    change "$vault" token revoke -accessor "$accessor" > /dev/null
    revoked=$((revoked + 1))
  esac
done

# This comes last, so that no error of the cluster leaves a token valid. The namespace may have been deleted meanwhile.
[ -z "$published" ] ||
  if_present change kubectl -n "$1" patch configmap "$configmap" --type=merge -p "{\"data\": {\"$approle\": null}}"

if [ -z "$role$policy" ] && [ "$revoked" = 0 ]; then
  printf '\nVault has nothing of %s in auth/%s.\n' "$approle" "$installation"
elif [ -z "$apply" ]; then
  printf '\nNothing was changed. To remove the application, run this again with --apply.\n'
else
  printf '\nThe application is removed. Revoked tokens: %s. Its secrets stay.\n' "$revoked"
fi
