# shellcheck shell=sh disable=SC2154,SC2034
# What kubectl's cluster says about itself. A user may lack each of these permissions, so an empty result means "unknown".

# For a question whose answer is only evidence. A cluster that is down must not hold up a change of Vault.
QUESTION_SECONDS=10

cluster_name=unknown
is_reachable=
timeout_option=
cluster_jwks=
cluster_keys=
cluster_issuer=
# Only install.sh --jwks-url sets it.
cluster_keys_url=

# try_kubectl ARGUMENT...: runs kubectl, and hides its errors. Fails if the cluster does not tell.
try_kubectl() {
  [ -n "$is_reachable" ] || return 1
  kubectl "$@" ${timeout_option:+"$timeout_option"} 2> /dev/null < /dev/null
}

# ask_cluster ARGUMENT...: runs kubectl, and ignores its errors.
ask_cluster() {
  try_kubectl "$@" || true
}

# name_cluster: sets $cluster_name from the kubeconfig. Returns 1 if kubectl has no cluster.
name_cluster() {
  command -v kubectl > /dev/null || return 1

  context=$(kubectl config view --minify -o 'jsonpath={.current-context} at {.clusters[0].cluster.server}' 2> /dev/null) ||
    context=
  if [ -n "$context" ]; then
    cluster_name=$(printf '%s\n' "$context" | sed 's|://[^/]*@|://|')
    timeout_option=--request-timeout=${QUESTION_SECONDS}s
    return 0
  fi

  # With --request-timeout, kubectl would not use the service account of its pod.
  [ -n "${KUBERNETES_SERVICE_HOST:-}" ] || return 1
  cluster_name="that of this pod, at $KUBERNETES_SERVICE_HOST"
}

read_cluster() {
  name_cluster || return 0

  if response=$(kubectl get --raw /openid/v1/jwks ${timeout_option:+"$timeout_option"} 2>&1 < /dev/null); then
    is_reachable=yes
    cluster_jwks=$(printf '%s\n' "$response" | sed -n '/{/,$p')
    cluster_keys=$(key_ids_of_jwks "$cluster_jwks")
    return
  fi

  case $response in *Forbidden* | *NotFound*) is_reachable=yes ;; esac
}

forget_cluster() {
  is_reachable=
  cluster_keys=
}

# Sets $cluster_issuer.
read_issuer() {
  [ -z "$cluster_issuer" ] || return 0
  cluster_issuer=$(ask_cluster get --raw /.well-known/openid-configuration | sed -n 's/.*"issuer": *"\([^"]*\)".*/\1/p')
}

# Reads public keys in PEM format, also inside of JSON. The first line of each ends with 120 random bits of the key, which
# identify it. deploy/terraform takes the same ones.
key_ids() {
  awk '{ gsub(/\\r|\r/, ""); gsub(/\\n/, "\n"); print }' |
    awk 'is_first { printf "%s%s", separator, substr($0, 45, 20); separator = " " } { is_first = /BEGIN PUBLIC KEY/ }'
}

# key_ids_of_jwks JWKS
key_ids_of_jwks() {
  printf '%s\n' "$1" | awk -f "$here/jwks-to-pem.awk" 2> /dev/null | key_ids
}

# is_managed URL: whether it belongs to an issuer of EKS, GKE or AKS. Each of their clusters has its own.
is_managed() {
  case $1 in
    https://oidc.eks.* | https://oidc-eks.* | https://container.googleapis.com/* | https://*.oic.prod-aks.azure.com/*) ;;
    *) return 1 ;;
  esac
}

# compare_keys IDS: prints same, other or unknown. A cluster keeps its old key for a while after a rotation.
compare_keys() {
  if [ -z "$1" ] || [ -z "$cluster_keys" ]; then
    echo unknown
    return
  fi

  for id in $cluster_keys; do
    case " $1 " in *" $id "*) echo same && return ;; esac
  done
  echo other
}

# compare_keys_url URL: prints same, other or unknown.
compare_keys_url() {
  if [ "$1" = "$cluster_keys_url" ]; then
    echo same
    return
  fi
  if [ -z "$cluster_keys" ]; then
    echo unknown
    return
  fi

  # All clusters that nobody has given an issuer share the default one.
  read_issuer
  case $cluster_issuer in
    '' | https://kubernetes.default*) ;;
    *) case $1 in "${cluster_issuer%/}"/*) echo same && return ;; esac ;;
  esac

  published=$(curl --silent --fail --globoff --proto =http,https --max-time "$QUESTION_SECONDS" --url "$1" 2> /dev/null) ||
    published=
  ids=$(key_ids_of_jwks "$published")
  if [ -z "$ids" ] && [ -n "$cluster_issuer" ] && is_managed "$1"; then
    echo other
    return
  fi
  compare_keys "$ids"
}

# controllers_named SERVICE: prints a line for each such controller: its namespace, its AppRole mount, and Vault's address.
controllers_named() {
  ask_cluster get configmap --all-namespaces --field-selector "metadata.name=$1" \
    -o 'jsonpath={range .items[*]}{.data.kubernetes-vault\.yml}{"\n--- "}{.metadata.namespace}{"\n"}{end}' |
    tr -d "\"'\r" | awk '
      /^--- / { if (is_config) print $2, (mount == "" ? "approle" : mount), addr; is_config = 0; mount = addr = ""; next }
      /^ *#/ { next }
      /^vault:/ { is_config = 1 }
      match(tolower($0), /approlemount: */) { mount = substr($0, RSTART + RLENGTH); sub(/\/*([ ,}].*)?$/, "", mount) }
      match($0, /[ {]addr: */) { addr = substr($0, RSTART + RLENGTH); sub(/\/*([ ,}].*)?$/, "", addr) }'
}

# Each ConfigMap has a line with its namespace, and then a line with the AppRole and the role_id for each key.
# shellcheck disable=SC2016 # These are variables of the template.
ROLE_IDS_TEMPLATE='{{range .items}}{{.metadata.namespace}}{{"\n"}}{{range $name, $id := .data}}{{$name}} {{$id}}{{"\n"}}{{end}}{{end}}'

# published_role_ids [NAMESPACE]: prints a line with the AppRole and the role_id for each application.
published_role_ids() {
  scope=--all-namespaces
  [ -z "${1:-}" ] || scope=--namespace=$1

  ask_cluster get configmap "$scope" --field-selector "metadata.name=$configmap" -o "go-template=$ROLE_IDS_TEMPLATE" |
    grep -xE '[a-z0-9][-a-z0-9._]* [-A-Za-z0-9_.]+' || true
}

# has_namespace NAME
has_namespace() {
  found=$(run kubectl get namespace "$1" --ignore-not-found -o name) || exit
  [ -n "$found" ]
}
