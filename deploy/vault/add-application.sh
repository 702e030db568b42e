#!/bin/sh
# Adds one application to the Vault that install.sh has set up. The controller needs no change for it.
# You can run it again: the application keeps its role_id and its paths.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--read PATH]... [--issue PATH]... [--replace] [--force] NAMESPACE NAME

Creates the policy and the AppRole NAMESPACE.NAME, which may read secret/NAMESPACE/NAME and everything below it. Writes the
role_id into a ConfigMap in the Kubernetes namespace NAMESPACE. Run install.sh first.

  --apply        change Vault and the cluster. Without it, the script only prints what it would change
  --read PATH    also read this path, such as database/creds/shop or 'secret/shared/*'
  --issue PATH   also issue certificates with this PKI role, such as pki/issue/shop
  --replace      remove all rules of the application's policy that this command does not name
  --force        go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR          Vault's address
  VAULT_TOKEN         a token with the rules of administrator-policy.sh
  INSTALLATION        default: the installation of kubectl's cluster
  SERVICE             as for install.sh; default: that of the installation
  KV_MOUNT            the KV store, of version 1 or 2; default: that of the installation, or else secret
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
is_forced=
names=0
# Moves each --read and --issue with its value to the end of the arguments, and removes all others.
left=$#
while [ "$left" != 0 ]; do
  case $1 in
    --apply) apply=yes ;;
    --replace) replace=yes ;;
    --force) is_forced=yes ;;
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
[ -n "$apply" ] || dry_run=yes
force=$is_forced
only_adds=yes
name_application "$app_namespace" "$app"

has_namespace "$app_namespace" ||
  stop "the namespace $app_namespace does not exist. Create it: kubectl create namespace $app_namespace"
use_installation
find_kv_store
check_default_store
read_kv_store
wanted=$(wanted_grants "$@")
unmounted=$(missing_mounts "$wanted")

show_installation "with the KV store $kv/"
plan_addition "$wanted" "$replace"
run_plan

[ -z "$unmounted" ] || printf '\n%s\n' "$unmounted"
[ -z "$had_approle" ] || cat <<EOF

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
