#!/bin/sh
# Sets up Vault once for the chart's values/recommended.yaml. add-application.sh then adds each application.
# You can run it again: it updates the cluster's keys, and keeps everything else.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--jwks-url URL] [--replace-keys] [--service-account-login] [--watcher]

Sets up Vault for one cluster: an AppRole mount for applications, and the controller's policy, JWT login and PKI. It also
enables a KV store if there is none. It reads the cluster's public keys with kubectl, and changes nothing in the cluster.

  --apply          change Vault. Without it, the script only prints what it would change
  --jwks-url URL   let Vault read the keys from this URL, for a cluster that rotates them by itself
  --replace-keys   continue although Vault has none of these keys. The cluster with the old keys loses its login
  --service-account-login
                   also create the role "applications", for the label vault-role. With it, each pod may read
                   KV_MOUNT/NAMESPACE/SERVICEACCOUNT and below, without any binding
  --watcher        also create the role of the watcher. It can read the versions in each KV store of version 2, and the
                   rotations in each database, but no value. Run this again after you add such a mount

  VAULT_ADDR       Vault's address
  VAULT_TOKEN      a token that may administer Vault
  POD_VAULT_ADDR   the address at which pods reach Vault, if it differs from VAULT_ADDR
  INSTALLATION     the start of all names in Vault, different for each cluster; default: kubernetes-vault
  KV_MOUNT         the KV store of the applications; default: secret
  NAMESPACE        the controller's namespace in Kubernetes; default: kubernetes-vault
  SERVICE          the name of its Service and ServiceAccount, if the chart's fullnameOverride changes it

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

apply=
jwks_url=
replace_keys=
service_account_login=
watcher=
while [ $# != 0 ]; do
  case $1 in
    --apply) apply=yes ;;
    --jwks-url) jwks_url=${2:-missing} && { [ $# = 1 ] || shift; } ;;
    --replace-keys) replace_keys=yes ;;
    --service-account-login) service_account_login=yes ;;
    --watcher) watcher=yes ;;
    -h | --help) usage && exit ;;
    *) echo "$(basename "$0"): unknown option $1" >&2 && usage >&2 && exit 2 ;;
  esac
  shift
done

here=$(dirname "$0")
. "$here/common.sh"
. "$here/watcher.sh"
[ -n "$apply" ] || dry_run=yes
read_installation
jwt=$installation-jwt
pki=$installation-pki

# These are the issuers of EKS, GKE and AKS. The issuer is only a hint, so an error in reading it stops nothing.
warn_of_rotating_keys() {
  issuer=$(kubectl get --raw /.well-known/openid-configuration 2> /dev/null | sed -n 's/.*"issuer": *"\([^"]*\)".*/\1/p')
  case $issuer in
    https://oidc.eks.* | https://oidc-eks.* | https://container.googleapis.com/* | https://*.oic.prod-aks.azure.com/*)
      cat >&2 <<EOF
WARNING: this cluster can rotate its keys by itself. The controller then loses its login, and new pods wait. Run this
script with --replace-keys --jwks-url URL. The URL is the jwks_uri in ${issuer%/}/.well-known/openid-configuration

EOF
      ;;
  esac
}

# Everything is read and checked first, so that an error leaves nothing half done.
# $known has a line that identifies each key, or the URL.
case $jwks_url in
  '')
    needs_kubectl
    jwks=$(run kubectl get --raw /openid/v1/jwks)
    keys=$(printf '%s\n' "$jwks" | awk -f "$here/jwks-to-pem.awk")
    known=$(echo "$keys" | sed -n '/BEGIN/{n;p;}')
    key_source=jwt_validation_pubkeys=$(echo "$keys" | sed '$!s/END PUBLIC KEY-----/&,/')
    warn_of_rotating_keys
    ;;
  https://* | http://127.0.0.1:*)
    known=$jwks_url
    key_source=jwks_url=$jwks_url
    ;;
  *) stop "--jwks-url needs an https:// URL: the jwks_uri of the cluster's public issuer." ;;
esac

# own_mount auth|secrets PATH: prints the mount if it exists. The controller can use every AppRole and CA of its mounts,
# so they must not belong to another application.
own_mount() {
  found=$(mount_of "$1" "$2") || exit
  case $found in
    '' | *"\"description\": \"$description\""*) printf '%s' "$found" ;;
    *) stop "the $1 mount $2/ exists, and this script did not create it. Set INSTALLATION to another name." ;;
  esac
}
approle_mount=$(own_mount auth "$installation")
jwt_mount=$(own_mount auth "$jwt")
pki_mount=$(own_mount secrets "$pki")
kv_mount=$(mount_of secrets "$kv")
# In version 1, the paths of a namespace named "data" become those of all others when the store is upgraded.
case $service_account_login:$kv_mount in
  :* | yes: | *'"version": "2"'*) ;;
  *) stop "--service-account-login needs KV version 2 at $kv/. Set KV_MOUNT, or run: $vault kv enable-versioning $kv/" ;;
esac

# A cluster keeps its old key for a while after a rotation. Without a common key, kubectl probably names another cluster.
config=$(run "$vault" read -format=json "auth/$jwt/config")
[ -z "$config" ] || [ -n "$replace_keys" ] || printf '%s\n' "$config" | grep -qF -e "$known" ||
  stop "auth/$jwt has none of these keys, and may belong to another cluster. For a second cluster, set INSTALLATION to \
another name. For the same cluster, pass --replace-keys."

# The applications' AppRoles. setup.sh explains both settings.
[ -n "$approle_mount" ] ||
  change "$vault" auth enable -path="$installation" -description="$description" -audit-non-hmac-request-keys=metadata approle
"$vault" read "sys/auth/$installation/tune" 2> /dev/null | grep -q '^user_lockout_disable *true' ||
  change "$vault" auth tune -user-lockout-disable=true "$installation/"
[ -n "$kv_mount" ] || change "$vault" secrets enable -path="$kv" -version=2 kv

# The CA of the replicas and of the metrics endpoint, valid for ten years. Its key never leaves Vault.
[ -n "$pki_mount" ] || change "$vault" secrets enable -path="$pki" -description="$description" -max-lease-ttl=87600h pki
has_ca "$pki" || change "$vault" write "$pki/root/generate/internal" common_name=kubernetes-vault ttl=87600h > /dev/null
write_pki_roles "$pki" "$service"

rename="s|auth/kubernetes-vault/|auth/$installation/|; s|\"kubernetes-vault-pki/|\"$pki/|"
content=$(sed "$rename" "$here/controller.hcl")
write_policy "$installation-controller" "$content" \
  "sed '$rename' $here/controller.hcl | $vault policy write $installation-controller -"

# The controller's login.
#  bound_subject    only its service account
#  bound_audiences  only the token that values/recommended.yaml mounts for Vault, and no token that it sends elsewhere
#  token_max_ttl    it logs in again by itself, so a stolen token can expire soon
[ -n "$jwt_mount" ] || change "$vault" auth enable -path="$jwt" -description="$description" jwt
# Vault replaces the whole configuration, so an operator's other settings are written again.
set -- "$key_source"
for field in bound_issuer jwt_supported_algs default_role ${jwks_url:+jwks_ca_pem}; do
  value=$([ -z "$config" ] || run "$vault" read -field="$field" "auth/$jwt/config")
  [ "$field" != jwt_supported_algs ] || value=$(echo "$value" | sed 's/[][]//g; y/ /,/')
  [ -z "$value" ] || set -- "$@" "$field=$value"
done
change "$vault" write "auth/$jwt/config" "$@"
write_role "auth/$jwt/role/kubernetes-vault" role_type=jwt user_claim=sub \
  bound_subject="system:serviceaccount:$namespace:$service" bound_audiences=kubernetes-vault-login \
  token_policies="$installation-controller" token_ttl=1h token_max_ttl=1h

# One role for all pods. The policy names no pod, because the pods of a service account share an alias.
write_applications_role() {
  accessor=$(mount_of auth "$jwt")
  accessor=$(printf '%s\n' "$accessor" | awk -F '"' '$2 == "accessor" { print $4 }')
  metadata=identity.entity.aliases.${accessor:-ACCESSOR_OF_THE_JWT_MOUNT}.metadata
  own="$kv/data/{{$metadata.namespace}}/{{$metadata.service_account}}"
  content=$(printf 'path "%s" {\n  capabilities = ["read"]\n}\n' "$own" "$own/*")
  write_policy "$installation-applications" "$content" "$vault policy delete $installation-applications"
  write_role "auth/$jwt/role/applications" role_type=jwt user_claim=sub bound_audiences=kubernetes-vault-applications \
    claim_mappings=/kubernetes.io/namespace=namespace claim_mappings=/kubernetes.io/serviceaccount/name=service_account \
    token_policies="$installation-applications" token_ttl=1h token_max_ttl=24h
}
[ -z "$service_account_login" ] || write_applications_role
[ -z "$watcher" ] || write_watcher_role

# Prints the roles of Vault's Kubernetes auth that accept a token with any audience. What it may not read is left out.
roles_without_audience() {
  for mount in $("$vault" auth list | awk '$2 == "kubernetes" { print $1 }'); do
    for name in $("$vault" list "auth/${mount}role" 2> /dev/null | sed 1,2d); do
      role=$("$vault" read -format=json "auth/${mount}role/$name" 2> /dev/null) || continue
      case $role in *'"audience": "'[!\"]*) ;; *) echo "  auth/${mount}role/$name" ;; esac
    done
  done
}
roles=$(roles_without_audience)
[ -z "$roles" ] || cat >&2 <<EOF

WARNING: these roles have no audience, so they accept the token that a pod shows to the controller. The controller could
log in as that pod. Set \`audience\` on each role that pods of this cluster use (docs/security.md):

$roles
EOF

stop_if_permissions_differ Vault
if [ -z "$apply" ]; then
  printf '\nNothing was changed. To change Vault, run this again with --apply.\n'
  exit 0
fi

! is_local || addr="ADDRESS (pods cannot reach $addr: use an address that they can reach)"
cat <<EOF

Vault is ready. Install the chart in the namespace $namespace, with values/recommended.yaml and these values:

  vault.addr=$addr
EOF
[ -z "${VAULT_CACERT:-}" ] || echo "  vault.caCert: the content of $VAULT_CACERT"
[ -z "${VAULT_NAMESPACE:-}" ] || echo "  config.vault.namespace=$VAULT_NAMESPACE"
[ "$service" = kubernetes-vault ] || echo "  fullnameOverride=$service"
[ "$installation" = kubernetes-vault ] || cat <<EOF
  vault.pkiMount=$pki
  config.vault.approleMount=$installation
  config.vault.kubernetesAuth.mount=$jwt
EOF
[ -z "$watcher" ] || cat <<EOF
  watcher.enabled=true
  watcher.vault.mount=$jwt
  watcher.namespaces: the namespaces to watch, or *
EOF
[ -z "$service_account_login" ] || cat <<EOF
  serviceAccountLogin.enabled=true
  serviceAccountLogin.mount=$jwt
  serviceAccountLogin.audience=kubernetes-vault-applications

A pod with the label pod.boostport.com/vault-role: applications may read $kv/NAMESPACE/SERVICEACCOUNT and below.
For its Events and restarts, also set serviceAccountLogin.rolesHaveAudience=true, if all roles in Vault have an audience.
EOF
cat <<EOF

Then add each application:

  ${variables}sh $here/add-application.sh --apply NAMESPACE NAME
EOF
