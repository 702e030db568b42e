#!/bin/sh
# Sets up Vault's PKI for deploy/production, after setup.sh: a CA for the metrics endpoint, for replicas and for Prometheus.
# Existing objects stay as they are (plan.sh), so you can run it again.
#
# Vault's own certificate may come from this CA or from another one. If it comes from this one, let pods reach Vault by
# name: the role for the metrics endpoint allows any IP address.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--use-existing-mount]

Creates a PKI mount with a root CA for ten years, three roles and a policy, and prints the commands that install
deploy/production. Run setup.sh first.

  --use-existing-mount   add the roles to a mount that this script did not create. The mount must have a CA. The
                         controller can then get server certificates for any IP address from this CA

  PKI_MOUNT        the path of the mount; default: pki
  VAULT_ADDR       Vault's address
  VAULT_TOKEN      a token with the rules of administrator-policy.sh --static-token
  POD_VAULT_ADDR   the address at which pods reach Vault, if it differs from VAULT_ADDR
  NAMESPACE        the controller's namespace in Kubernetes; default: kubernetes-vault
  SERVICE          the name of its Service, if the Helm chart's fullnameOverride changes it

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

use_existing=
options=
for option; do
  case $option in
    --use-existing-mount) use_existing=yes ;;
    -h | --help) usage && exit ;;
    *) echo "$(basename "$0"): unknown option $option" >&2 && usage >&2 && exit 2 ;;
  esac
  options="$options $option"
done

here=$(dirname "$0")
. "$here/common.sh"
service=${SERVICE:-kubernetes-vault}
check_name SERVICE "$service"
[ "$service" = kubernetes-vault ] || variables="${variables}SERVICE=$service "
uri=kubernetes-vault://$namespace/$service/peer
mount=${PKI_MOUNT:-pki}
mount=${mount%/}
case /$mount/ in *[!A-Za-z0-9_./-]* | *//* | */./* | */../* | /-*)
  stop "PKI_MOUNT must be a path such as pki or team/pki, with only letters, digits, '-', '_' and '.' in each part."
esac
[ "$mount" = pki ] || variables="${variables}PKI_MOUNT=$mount "

case $addr in https://*) ;; *)
  stop "deploy/production needs a Vault that pods reach over https://, and this is $addr. Enable TLS in Vault, or set its \
https:// address in POD_VAULT_ADDR."
esac

# Whether the mount has all roles, so that there is nothing to add. An existing mount may lack our description.
has_roles() {
  roles=$(run "$vault" list "$mount/roles") || exit
  [ "$(echo "$roles" | grep -cxE 'kubernetes-vault-(metrics|peer)|prometheus')" = 3 ]
}

# The description marks a mount as this script's own.
description="Created by pki.sh of kubernetes-vault"
choose_another="Set PKI_MOUNT to a new path, such as kubernetes-vault-pki"
found=$(mount_of secrets "$mount")
is_own=yes
case $found in
  '') plan_pki_mount "$mount" "$description" ;;
  *"\"description\": \"$description\""*) ;;
  *'"type": "pki"'*)
    is_own=
    [ -n "$use_existing" ] || has_roles ||
      stop "$mount/ exists, and this script did not create it. With its roles there, the controller could get server \
certificates for any IP address from that CA. $choose_another, or pass --use-existing-mount."
    ;;
  *) stop "$mount/ exists, and is not a PKI mount. $choose_another." ;;
esac

# A mount with a key but no CA waits for its intermediate certificate, and a new root would become its default issuer.
if [ -z "$found" ]; then
  plan_ca "$mount"
elif ! has_ca "$mount"; then
  keys=$(run "$vault" list "$mount/keys")
  [ -n "$is_own" ] && [ -z "$keys" ] ||
    stop "$mount/ has no CA certificate yet. $choose_another, or import the certificate first."
  plan_ca "$mount"
fi

plan_pki_roles "$mount" "$service"

# A separate policy, so that neither a script nor a new AppRole removes the permissions of the other. setup.sh has already
# added its name to the controller's token: no restart is needed.
to_mount="s|\"pki/|\"$mount/|"
content=$(sed "$to_mount" "$here/pki.hcl")
plan_policy kubernetes-vault-pki "$content" "sed '$to_mount' $here/pki.hcl | $vault policy write kubernetes-vault-pki -"

name_cluster || true
show_servers
echo
run_plan

# An object that was kept may belong to another installation, or be older than setup.sh.
must_have() { # must_have PATH FIELD TEXT
  "$vault" read -field="$2" "$1" | grep -qF "$3" || {
    echo "$1 was kept, and its $2 lacks $3: add it, or deploy/production does not work." >&2
    exit 1
  }
}
must_have "$mount/roles/kubernetes-vault-peer" allowed_uri_sans "$uri"
must_have sys/policies/acl/kubernetes-vault-pki policy "\"$mount/"
must_have auth/token/roles/kubernetes-vault allowed_policies kubernetes-vault-pki
stop_if_local

create="create namespace $namespace"
if [ -f "$here/../Chart.yaml" ]; then
  chart=$(cd "$here/.." && pwd)
  what="the Helm chart's profile production"
  apply="helm upgrade --install kubernetes-vault $chart -n $namespace"
  apply="$apply --values $chart/values/static-token.yaml --values $chart/values/team-bindings.yaml"
  [ "$mount" = pki ] || apply="$apply --set vault.pkiMount=$mount"
  [ "$service" = kubernetes-vault ] || apply="$apply --set fullnameOverride=$service"
  [ -z "${VAULT_NAMESPACE:-}" ] || apply="$apply --set config.vault.namespace=$VAULT_NAMESPACE"
  scope="To change that or its bindings, use a copy of
$chart/values/team-bindings.yaml."
else
  needs_namespace || true
  what=deploy/production
  flags=
  if [ "$namespace" = kubernetes-vault ]; then
    create="apply -f deploy/production/namespace.yaml"
  else
    flags=" --namespace=$namespace"
  fi
  [ "$mount" = pki ] || flags="$flags --pki-mount=$mount"
  apply="kubectl apply -k deploy/production"
  [ -z "$flags" ] || apply="kubernetes-vault manifests production$flags | kubectl apply --server-side -f -"
  apply="$(bindings_command kubernetes-vault-bindings)
  $apply"
  scope="For others, print your own manifests:
docs/other-installations.md, \"Manifests\". The bindings say which pods may have which AppRoles: docs/bindings.md."
  if [ "$service" != kubernetes-vault ]; then
    printf '\n%s\n' "Vault's PKI is ready. Only the Helm chart can rename the service. Install it with:" \
      "  --set fullnameOverride=$service --set vault.pkiMount=$mount"
    exit 0
  fi
fi
cat <<EOF

Vault's PKI is ready. These commands install $what, and replace the quick start.
${VAULT_CACERT:-vault-ca.crt} must be the CA that signed Vault's certificate.

  kubectl $create
  TOKEN=\$($vault token create -role=kubernetes-vault -field=token) &&
    : "\${TOKEN:?}" && printf %s "\${TOKEN:?}" | kubectl -n $namespace create secret generic kubernetes-vault \\
      --from-literal=addr=$addr --from-file=token=/dev/stdin --dry-run=client -o yaml | kubectl apply -f -
  kubectl -n $namespace create secret generic kubernetes-vault-tls \\
    --from-file=vault-ca.crt=${VAULT_CACERT:-vault-ca.crt} --dry-run=client -o yaml | kubectl apply -f -
  kubectl -n $namespace delete --ignore-not-found deployment kubernetes-vault
  $apply

It serves the namespaces that start with team-, and no longer serves default. $scope

The PKI mount is $mount/. To name it: PKI_MOUNT=$mount for this script, --set vault.pkiMount=$mount for the Helm chart,
--pki-mount=$mount for \`kubernetes-vault manifests\`.
EOF
