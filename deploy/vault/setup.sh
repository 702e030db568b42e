#!/bin/sh
# Sets up Vault for kubernetes-vault, and prints the next steps or, with --apply, creates the Secrets that they need.
# Existing objects stay as they are, so you can run it again, also on a Vault that other applications use.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--no-sample]

Sets up Vault for kubernetes-vault, and prints the commands that install the controller. Existing objects are kept.

  --apply       also create the controller's namespace and Secret, and the sample application's Secret, with kubectl
  --no-sample   leave out the sample application: its secret, its policy and its AppRole

  VAULT_ADDR       Vault's address
  VAULT_TOKEN      a token with the rules of administrator-policy.sh --static-token
  POD_VAULT_ADDR   the address at which pods reach Vault, if it differs from VAULT_ADDR
  NAMESPACE        the controller's namespace in Kubernetes; default: kubernetes-vault

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

apply=
wants_sample=yes
options=
for option; do
  case $option in
    --apply) apply=yes ;;
    --no-sample) wants_sample= ;;
    -h | --help) usage && exit ;;
    *) echo "$(basename "$0"): unknown option $option" >&2 && usage >&2 && exit 2 ;;
  esac
  options="$options $option"
done

here=$(dirname "$0")
. "$here/common.sh"

# Ask the cluster first, so that nothing is half done if kubectl does not work.
if [ -n "$apply" ]; then
  ! is_local || stop "pods cannot reach Vault at $addr. Set POD_VAULT_ADDR to the address that they can reach."
  needs_kubectl
  found_namespace=$(run kubectl get namespace "$namespace" --ignore-not-found -o name)
  secret=$(run kubectl -n "$namespace" get secret kubernetes-vault --ignore-not-found -o name)
  sample_secret=
  [ -z "$wants_sample" ] || sample_secret=$(run kubectl -n default get secret sample-app --ignore-not-found -o name)
fi

# Pods log in with AppRole. These settings apply to all AppRoles of the mount, so only a new mount gets them.
#  user-lockout-disable  Vault locks an AppRole for 15 minutes after five failed logins, so one misconfigured pod would
#                        lock out the others. The lock prevents guessing, but a secret_id has 128 random bits.
#  audit-non-hmac-...    The controller tells Vault the namespace and the service account for each secret_id. By default
#                        the audit log only has a hash of them.
lock=-user-lockout-disable=true
audit=-audit-non-hmac-request-keys
approle=$(mount_of auth approle)
if [ -z "$approle" ]; then
  plan_auth_mount approle approle
  needs update sys/mounts/auth/approle/tune
  plan change "$vault" auth tune "$lock" "$audit=metadata" approle/
else
  "$vault" read sys/auth/approle/tune 2> /dev/null | grep -q '^user_lockout_disable *true' ||
    left_alone "approle/, which locks AppRoles after failed logins, so that one misconfigured pod can lock out the others" \
      "$vault auth tune $lock approle/"
  keys=$(printf '%s\n' "$approle" | sed -n '/"audit_non_hmac_request_keys": \[$/,/^ *]/s/^ *"\(.*\)",\{0,1\}$/\1/p')
  if ! printf '%s\n' "$keys" | grep -qx metadata; then
    # `auth tune` replaces the whole list, so the command repeats the existing keys, quoted for the shell.
    kept=$(printf '%s\n' "$keys" | sed "/^\$/d; s/'/'\\\\''/g; s/.*/$audit='&' /" | tr -d '\n')
    left_alone "approle/, whose audit log has a hash instead of the pod's namespace" \
      "$vault auth tune $kept$audit=metadata approle/"
  fi
fi

plan_sample() {
  # Its policy, and an AppRole that grants it.
  #  secret_id_num_uses=1  a secret_id is good for one login, so that a stolen one is noticed
  #  secret_id_ttl         an unused one expires by itself: longer than vault.wrappingTTL, but not much longer
  #  token_period          a token lives for 6 h, and indefinitely while the application renews it; for applications
  #                        that do not renew, use token_ttl and token_max_ttl
  plan_policy_file sample-app
  plan_role auth/approle/role/sample-app \
    token_policies=sample-app secret_id_num_uses=1 secret_id_ttl=10m token_period=6h

  # Its secret, in a KV store of version 2. -cas=0 only writes a new secret, but version 1 ignores it and would
  # overwrite an existing one.
  store=$(mount_of secrets secret)
  case $store in
    *'"version": "2"'*) ;;
    '')
      needs update sys/mounts/secret
      needs create secret/data/sample
      plan change "$vault" secrets enable -path=secret -version=2 kv
      plan sleep 1 # until the new store accepts secrets
      ;;
    *)
      left_alone "secret/, which is not the KV version 2 store that the sample application needs" \
        "$vault kv enable-versioning secret/"
      return
      ;;
  esac
  plan write_sample_secret
}

# Sets $role_id, unless the sample application would print a secret that is not its own.
write_sample_secret() {
  message="hello from Vault"
  written=$(run "$vault" kv put -cas=0 secret/sample message="$message")
  if [ -n "$written" ]; then
    echo "Success! Data written to: secret/sample"
  elif [ "$("$vault" kv get -field=message secret/sample 2> /dev/null)" != "$message" ]; then
    left_alone "secret/sample, which is not the sample application's" "$vault kv put secret/sample message='$message'"
    return
  fi
  role_id=$(run "$vault" read -field=role_id auth/approle/role/sample-app/role-id)
}
role_id=
[ -z "$wants_sample" ] || plan_sample

# The controller: its policy, and a token role. With a period and without a maximum TTL, its token can be renewed
# forever. orphan: the token must not expire with the token that created it. The controller renews it at half of the
# period, so it survives a Vault that is sealed over a weekend. pki.sh writes the policy kubernetes-vault-pki. Tokens
# have it from the start; until then it grants nothing.
plan_policy_file kubernetes-vault
plan_role auth/token/roles/kubernetes-vault \
  allowed_policies=kubernetes-vault,kubernetes-vault-pki period=168h orphan=true renewable=true

if [ -n "$apply" ] && [ -z "$secret" ]; then
  needs update auth/token/create/kubernetes-vault
fi
name_cluster || true
show_servers
echo
run_plan

# The quick start and the sample application need these Secrets. An existing one is kept, with its token.
if [ -n "$apply" ]; then
  objects=
  [ -n "$found_namespace" ] || objects="
---
apiVersion: v1
kind: Namespace
metadata: {name: '$namespace', labels: {pod-security.kubernetes.io/enforce: restricted}}"
  if [ -n "$secret" ]; then
    left_alone "the Secret kubernetes-vault, which exists" \
      "kubectl -n $namespace delete secret kubernetes-vault && ${variables}sh $0$options"
  else
    token=$(run "$vault" token create -role=kubernetes-vault -field=token)
    objects="$objects
---
apiVersion: v1
kind: Secret
metadata: {name: kubernetes-vault, namespace: '$namespace'}
stringData: {addr: '$addr', token: '$token'}"
  fi
  if [ -n "$sample_secret" ]; then
    left_alone "the Secret sample-app, which exists" "kubectl -n default delete secret sample-app && ${variables}sh $0$options"
  elif [ -n "$role_id" ]; then
    objects="$objects
---
apiVersion: v1
kind: Secret
metadata: {name: sample-app, namespace: default}
stringData: {role-id: '$role_id'}"
  fi
  # echo is built into the shell, so the token is on no command line. A here-document could be a file.
  [ -z "$objects" ] || echo "$objects" | run kubectl apply --server-side -f -
else
  stop_if_local
fi

# The next steps. In the Helm chart, this directory is next to Chart.yaml.
case $addr in
  https://*) own_ca=${VAULT_CACERT:-}${VAULT_CAPATH:-}${VAULT_CACERT_BYTES:-}${VAULT_SKIP_VERIFY:-} ;;
  *) own_ca= ;;
esac
create="create namespace $namespace"
if [ -f "$here/../Chart.yaml" ]; then
  chart=$(cd "$here/.." && pwd)
  what="the controller"
  install="helm install kubernetes-vault $chart -n $namespace --values $chart/values/static-token-trial.yaml"
  [ -z "$own_ca" ] || install="$install --set-file vault.caCert=${VAULT_CACERT:-vault-ca.crt}"
  [ -z "${VAULT_NAMESPACE:-}" ] || install="$install --set config.vault.namespace=$VAULT_NAMESPACE"
  sample="kubectl apply -f $chart/examples/sample-app.yaml"
  # The audience of the sample's token names the controller's namespace.
  [ "$namespace" = kubernetes-vault ] ||
    sample="sed 's|://kubernetes-vault/|://$namespace/|' $chart/examples/sample-app.yaml | kubectl apply -f -"
else
  ! needs_namespace || exit 0
  if [ -n "$own_ca" ]; then
    cat <<EOF

Vault is ready. Its certificate is from your own CA, which the quick start does not trust. Install deploy/production,
which needs a Secret with the CA: this prepares Vault for it, and prints the commands.

  ${variables}sh $here/pki.sh
EOF
    exit 0
  fi
  what="one controller for a trial, in a cluster that has none yet"
  if [ "$namespace" = kubernetes-vault ]; then
    create="apply -f deploy/quick-start/namespace.yaml"
    install="kubectl apply -k deploy/quick-start"
    sample="kubectl apply -k deploy/sample-app/token"
  else
    install="kubernetes-vault manifests quick-start --namespace=$namespace | kubectl apply --server-side -f -"
    sample="kubernetes-vault manifests sample-app --controller-namespace=$namespace | kubectl apply --server-side -f -"
  fi
  install="$(bindings_command kubernetes-vault-quick-start-bindings)
  $install"
fi

cat <<EOF

Vault is ready. To install $what:

EOF
[ -n "$apply" ] || cat <<EOF
  kubectl $create
  TOKEN=\$($vault token create -role=kubernetes-vault -field=token) &&
    printf %s "\${TOKEN:?}" | kubectl -n $namespace create secret generic kubernetes-vault \\
      --from-literal=addr=$addr --from-file=token=/dev/stdin
EOF
echo "  $install"

if [ -z "$wants_sample" ]; then
  cat <<EOF

The policy kubernetes-vault only names the AppRole sample-app. List your own AppRoles in a copy of
$here/kubernetes-vault.hcl, and write it with \`$vault policy write kubernetes-vault FILE\`.
EOF
  exit 0
elif [ -z "$role_id" ]; then
  cat <<EOF

Leave the sample application out: it needs a secret of its own at secret/sample.
EOF
  exit 0
fi
cat <<EOF

Then an application that prints its secret, in the namespace default:

EOF
[ -n "$apply" ] || echo "  kubectl -n default create secret generic sample-app --from-literal=role-id=$role_id"
echo "  $sample"
