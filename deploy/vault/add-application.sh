#!/bin/sh
# Adds one application to the Vault that install.sh has set up. The controller needs no change for it.
# You can run it again: the application keeps its role_id and its paths.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--read PATH]... [--issue PATH]... [--replace] NAMESPACE NAME

Creates the policy and the AppRole NAMESPACE.NAME, which may read secret/NAMESPACE/NAME and everything below it. Writes the
role_id into a ConfigMap in the Kubernetes namespace NAMESPACE. Run install.sh first.

  --apply        change Vault and the cluster. Without it, the script only prints what it would change
  --read PATH    also read this path, such as database/creds/shop or 'secret/shared/*'
  --issue PATH   also issue certificates with this PKI role, such as pki/issue/shop
  --replace      remove all rules of the application's policy that this command does not name

  VAULT_ADDR          Vault's address
  VAULT_TOKEN         a token that may administer Vault
  INSTALLATION        as for install.sh; default: kubernetes-vault
  SERVICE             as for install.sh; default: kubernetes-vault
  KV_MOUNT            the KV store, of version 1 or 2; default: secret
  ROLE_ID_CONFIGMAP   the chart's injection.roleIdConfigMap; default: kubernetes-vault-role-ids

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

here=$(dirname "$0")
apply=
replace=
names=0
# Moves each --read and --issue with its value to the end of the arguments, and removes all others.
left=$#
while [ "$left" != 0 ]; do
  case $1 in
    --apply) apply=yes ;;
    --replace) replace=yes ;;
    --read | --issue)
      [ "$left" != 1 ] || usage_error "$1 needs a path"
      set -- "$@" "$1" "$2" && shift && left=$((left - 1))
      ;;
    -h | --help) usage && exit ;;
    -*) usage_error "unknown option $1" ;;
    *)
      if [ "$names" = 0 ]; then app_namespace=$1; else app=$1; fi
      names=$((names + 1))
      ;;
  esac
  shift && left=$((left - 1))
done
[ "$names" = 2 ] || usage_error "it needs two arguments, NAMESPACE and NAME"

. "$here/common.sh"
. "$here/application.sh"
. "$here/application-policy.sh"
[ -n "$apply" ] || dry_run=yes
name_application "$app_namespace" "$app"

# Everything is read and checked first, so that an error leaves nothing half done.
has_namespace "$app_namespace" ||
  stop "the namespace $app_namespace does not exist. Create it: kubectl create namespace $app_namespace"
check_installation
read_kv_store
wanted=$(wanted_grants "$@")
unmounted=$(missing_mounts "$wanted")
role=$(run "$vault" read "$role_path")

#  secret_id_num_uses=1  a secret_id is good for one login, so that a stolen one is noticed
#  secret_id_ttl         an unused one expires by itself
#  token_period          `keep` renews the token without a limit, so its leases never end early. The token survives a
#                        Vault that is sealed for three hours. Without `keep`, it expires after six hours
write_approle() {
  write_role "$role_path" token_policies="$policy_name" bind_secret_id=true secret_id_num_uses=1 secret_id_ttl=10m \
    token_period=6h
  stop_if_permissions_differ "$approle"
}
if [ -n "$role" ]; then
  write_approle
  write_application_policy "$wanted" "$replace" has-approle
else
  write_application_policy "$wanted" "$replace" ''
  write_approle
fi

publish_role_id "$app_namespace"
[ -z "$gone" ] || stop "$approle is not ready, because $gone. Run this again, or run remove-application.sh."
[ -z "$unmounted" ] || printf '\n%s\n' "$unmounted"
[ -z "$role" ] || cat <<EOF

The AppRole $approle exists already. If the namespace $app_namespace had another owner before, its pods can now read
that owner's secrets: see "Retire a namespace" in docs/manage-applications.md.
EOF
if [ -z "$apply" ]; then
  printf '\nNothing was changed. To add the application, run this again with --apply.\n'
  exit 0
fi

# In a reference to KV version 2, a first data/ is that of the API.
reference=$kv/$app_namespace/$app
[ "$app_namespace" != data ] || reference=$data/$app_namespace/$app
state=ready.
[ -z "$unmounted" ] || state="added, but a mount is missing."
[ -z "$unchecked" ] || state="added, but not checked. $unchecked"
label="labels: {pod.boostport.com/vault-approle: $approle}"
[ ${#approle} -le 63 ] || label="labels: {pod.boostport.com/vault-approle: see-annotation}
  annotations: {pod.boostport.com/vault-approle: $approle}"
cat <<EOF

The application is $state Its policy allows:

$(echo "$grants" | sed 's/^/- /')

Store its secrets:

  $vault kv put $kv/$app_namespace/$app password=...

Its pods in the namespace $app_namespace need this label, and a variable for each secret:

  $label
  env: [{name: PASSWORD, value: "vault:$reference#password"}]
EOF
