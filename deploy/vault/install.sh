#!/bin/sh
# Sets up Vault once for the chart's installation.name. add-application.sh then adds each application.
# You can run it again: it updates the cluster's keys, and keeps everything else.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--values FILE] [OPTION]...

Sets up Vault for one cluster: an AppRole mount for applications, and the controller's policy, JWT login and PKI. It also
enables a KV store if there is none. It reads the cluster's public keys with kubectl, and changes nothing in the cluster.
Vault records the cluster and the variables below, so later runs and the other scripts need none of them.

  --apply          change Vault. Without it, the script only prints what it would change
  --values FILE    write the chart's values for this installation. If the file exists, only print the lines that it lacks
  --trial          put the values for a trial into that file: one replica, one node, and a Vault that may lack TLS
  --jwks-url URL   let Vault read the keys from this URL, for a cluster that rotates them by itself. Later runs keep it
  --replace-keys   continue although Vault has none of these keys. The cluster with the old keys loses its login.
                   Without --jwks-url, it also replaces a URL with a copy of today's keys
  --service-account-login
                   also create the role "applications", for the label vault-role. With it, each pod may read
                   KV_MOUNT/NAMESPACE/SERVICEACCOUNT and below, without any binding
  --watcher        also create the role of the watcher. It can read the versions in each KV store of version 2, and the
                   rotations in each database, but no value. Run this again after you add such a mount
  --watcher-namespaces NAME,NAME
                   like --watcher, and put these namespaces into the values. '*' stands for all
  --controller-account NAME
                   let this service account log in as the controller, if the chart's serviceAccount.name is set
  --force          go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR       Vault's address
  VAULT_TOKEN      a token with the rules of administrator-policy.sh
  POD_VAULT_ADDR   the address at which pods reach Vault, if it differs from VAULT_ADDR

These are for a new installation:

  INSTALLATION     the start of all names in Vault, different for each cluster; default: kubernetes-vault
  KV_MOUNT         the KV store of the applications; default: secret
  NAMESPACE        the controller's namespace in Kubernetes; default: kubernetes-vault
  SERVICE          the name of its Service and ServiceAccount, if the chart's fullnameOverride changes it

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

apply=
values_file=
trial=
jwks_url=
replace_keys=
service_account_login=
watcher=
watcher_namespaces=
stated_account=
is_forced=
while [ $# != 0 ]; do
  case $1 in
    --values | --watcher-namespaces | --controller-account)
      case ${2:-} in '' | -*) usage_error "$1 needs a value" ;; esac
      ;;
  esac

  case $1 in
    --apply) apply=yes ;;
    --values) values_file=$2 && shift ;;
    --trial) trial=yes ;;
    --jwks-url) jwks_url=${2:-missing} && { [ $# = 1 ] || shift; } ;;
    --replace-keys) replace_keys=yes ;;
    --service-account-login) service_account_login=yes ;;
    --watcher) watcher=yes ;;
    --watcher-namespaces) watcher=yes && watcher_namespaces=$2 && shift ;;
    --controller-account) stated_account=$2 && shift ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    *) usage_error "unknown option $1" ;;
  esac
  shift
done
[ -n "$values_file" ] || [ -z "$trial$watcher_namespaces" ] || usage_error "--trial and --watcher-namespaces need --values FILE"

here=$(dirname "$0")
. "$here/common.sh"
. "$here/installation.sh"
. "$here/controller-login.sh"
. "$here/service-account-login.sh"
. "$here/watcher.sh"
. "$here/values.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced

check_variables
[ -z "$stated_account" ] || check_account --controller-account "$stated_account"
[ -z "$values_file" ] || check_values_options

read_keys
read_installations
find_installation "$(installations_with_stated_controller)"
find_controller
find_kv_store

# own_mount auth|secrets PATH: prints the mount if it exists. The controller can use every AppRole and CA of its mounts,
# so they must not belong to another application.
own_mount() {
  if [ "$1" = auth ]; then found=$(auth_mount "$2"); else found=$(mount_in "$secrets_mounts" "$2"); fi
  case $found in
    '' | *"\"description\": \"$description\""*) printf '%s' "$found" ;;
    *) stop "the $1 mount $2/ exists, and this script did not create it. Set INSTALLATION to another name." ;;
  esac
}
secrets_mounts=$(run "$vault" secrets list -format=json)
approle_mount=$(own_mount auth "$installation")
jwt_mount=$(own_mount auth "$jwt")
pki_mount=$(own_mount secrets "$pki")
kv_mount=$(mount_in "$secrets_mounts" "$kv")

check_keys
[ -z "$values_file" ] || check_owner_of_values

# For an existing installation, the default store would be a guess.
[ -n "$approle_mount$jwt_mount" ] || is_kv_known=yes
[ -z "$service_account_login" ] || check_store_for_applications
creates_kv_store=
if [ -z "$kv_mount" ] && { [ -n "$is_kv_known${INSTALLATION:-}" ] || [ "$installation" = "$DEFAULT_INSTALLATION" ]; }; then
  creates_kv_store=yes
fi

store="an unknown KV store"
[ -z "$is_kv_known" ] || store="the KV store $kv/"
show_installation "with $store and the controller $namespace/$account"

[ -z "$approle_mount" ] || warn_of_wrong_first_record

# A policy that differs may show that KV_MOUNT is wrong. Only the keys must be updated in any case.
unless_permissions_differ() {
  [ -n "$permissions_differ" ] || "$@"
}

# The applications' AppRoles. setup.sh explains both settings.
set -- "controller_namespace=$namespace" "controller_service=$service" "controller_account=$account"
[ -z "$is_kv_known" ] || set -- "$@" "kv_mount=$kv"
if [ -z "$approle_mount" ]; then
  for setting; do
    shift
    set -- "$@" "-options=$setting"
  done
  plan_auth_mount "$installation" approle -description="$description" -audit-non-hmac-request-keys=metadata \
    "-options=$keys_record" "$@"
fi
if ! "$vault" read "sys/auth/$installation/tune" 2> /dev/null | grep -q '^user_lockout_disable *true'; then
  needs update "sys/mounts/auth/$installation/tune"
  plan change "$vault" auth tune -user-lockout-disable=true "$installation/"
fi

if [ -n "$creates_kv_store" ]; then
  needs update "sys/mounts/$kv"
  plan unless_permissions_differ change "$vault" secrets enable -path="$kv" -version=2 kv
fi

# The CA of the replicas and of the metrics endpoint.
[ -n "$pki_mount" ] || plan_pki_mount "$pki" "$description"
if [ -z "$pki_mount" ] || ! has_ca "$pki"; then
  plan_ca "$pki"
fi
plan_pki_roles "$pki" "$service"

rename="s|auth/kubernetes-vault/|auth/$installation/|; s|\"kubernetes-vault-pki/|\"$pki/|"
content=$(sed "$rename" "$here/controller.hcl")
plan_policy "$installation-controller" "$content" \
  "sed '$rename' $here/controller.hcl | $vault policy write $installation-controller -"

plan_controller_login
[ -z "$service_account_login" ] || plan_applications_role
[ -z "$watcher" ] || plan_watcher_role
[ -z "$approle_mount" ] || plan unless_permissions_differ write_record "$@"
run_plan

check_audiences
stop_if_permissions_differ Vault

if [ -z "$is_kv_known" ]; then
  echo "The KV store of $installation is not recorded. To record it, set KV_MOUNT for one run of this script."
elif [ -n "$(users_of_store "$kv")" ]; then
  warn "$installation shares the KV store $kv/ with $(in_one_line "$(users_of_store "$kv")"), so namespaces with the same \
name read the same secrets. For a store of its own, run this again with KV_MOUNT."
elif [ -n "$kv_mount" ] && [ -n "$(users_of_store '')" ]; then
  warn "$installation may share the KV store $kv/ with $(in_one_line "$(users_of_store '')"), whose store is not recorded. \
Namespaces with the same name would then read the same secrets."
fi

if [ -z "$apply" ]; then
  [ -z "$values_file" ] || write_values
  printf '\nNothing was changed. To change Vault, run this again with --apply.\n'
  exit 0
fi

if [ -n "$values_file" ]; then
  printf '\nVault is ready.\n'
  write_values
  print_helm_command
else
  print_values_to_set
fi

[ -z "$service_account_login" ] || cat <<EOF

A pod with the label pod.boostport.com/vault-role: applications may read $kv/NAMESPACE/SERVICEACCOUNT and below.
EOF
if [ -n "$service_account_login" ] && [ "${values_file:+$roles_have_audience}" != true ]; then
  echo "For its Events and restarts, it needs serviceAccountLogin.rolesHaveAudience=true, if all roles in Vault have an audience."
fi
cat <<EOF

Then add each application:

  ${variables}sh $here/add-application.sh --apply NAMESPACE NAME
EOF
