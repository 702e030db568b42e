# shellcheck shell=sh disable=SC2154
# The chart's values for an installation, for install.sh. The file belongs to the user, and is never overwritten.

check_values_options() {
  if [ "${watcher_namespaces:-*}" != '*' ]; then
    rest=$watcher_namespaces,
    while [ -n "$rest" ]; do
      check_name "each of --watcher-namespaces" "${rest%%,*}"
      rest=${rest#*,}
    done
  fi

  case $addr in
    *[!]A-Za-z0-9._~:/[-]*) stop "Vault's address for pods has a password or a special character. Correct POD_VAULT_ADDR." ;;
    http://* | https://*) ;;
    *) stop "pods cannot reach Vault at $addr. Set POD_VAULT_ADDR to its https:// address." ;;
  esac

  if [ -e "$values_file" ] || [ -L "$values_file" ]; then
    [ -f "$values_file" ] && [ -r "$values_file" ] || stop "--values: cannot read the file $values_file."
    return
  fi
  [ -d "$(dirname "$values_file")" ] && [ -w "$(dirname "$values_file")" ] ||
    stop "--values: cannot create $values_file. Name a file in a directory that you may write."

  # An agent beside each pod can have such an address, so a user may state it.
  if is_local && [ -z "${POD_VAULT_ADDR:-}" ]; then
    stop "pods cannot reach Vault at $addr, which may be a port-forward. Set POD_VAULT_ADDR to the address that they can reach."
  fi
  if [ -n "$watcher" ] && [ -z "$watcher_namespaces" ]; then
    stop "the watcher may read the logs of all pods in its namespaces, so name them: --watcher-namespaces shop,blog"
  fi
}

# Each installation has its own file.
check_owner_of_values() {
  [ -e "$values_file" ] || return 0

  for key in config.vault.approleMount installation.name; do
    owner=$(KEY=$key FILE=$values_file LC_ALL=C awk -f "$here/missing-values.awk" < /dev/null)
    [ -z "$owner" ] || break
  done
  [ "$owner" != "$installation" ] && [ -n "$owner" ] && has_line "$installations" "$owner" || return 0
  mismatch "$values_file belongs to the installation $owner, and not to $installation. Name another file with --values."
}

# yaml_string TEXT
yaml_string() {
  printf "'%s'" "$(printf '%s' "$1" | tr -d '\n' | sed "s/'/''/g")"
}

# Prints only the certificates, because the same file may have a private key.
ca_certificates() {
  if [ -n "${VAULT_CACERT:-}" ]; then cat "$VAULT_CACERT"; else printf '%s\n' "${VAULT_CACERT_BYTES:-}"; fi |
    tr -d '\r' | awk '
      /-----BEGIN CERTIFICATE-----/ { print "-----BEGIN CERTIFICATE-----"; is_inside = 1; next }
      is_inside && NF { $1 = $1; print }
      /-----END CERTIFICATE-----/ { is_inside = 0 }'
}

# Whether the cluster may have a release, whose values the user has decided.
may_have_release() {
  echo "$controllers" | grep -q "^$namespace " || { [ -n "$jwt_mount" ] && [ -z "$recorded_kv" ]; }
}

# A guessed store may be that of another cluster.
installation_values() {
  printf 'installation:\n  name: %s\n' "$(yaml_string "$installation")"
  [ -z "$is_kv_known" ] || echo "  store: $(yaml_string "$kv")"
}

vault_values() {
  has_addr=
  if ! is_local || [ -n "${POD_VAULT_ADDR:-}" ]; then has_addr=yes; fi
  certificates=$(ca_certificates)

  # A key with nothing below it is an error.
  [ -z "$has_addr$certificates" ] || echo "vault:"
  [ -z "$has_addr" ] || echo "  addr: $(yaml_string "$addr")"
  if [ -n "$certificates" ]; then
    echo "  caCert: |"
    echo "$certificates" | sed 's/^/    /'
  fi

  if [ -n "${VAULT_NAMESPACE:-}" ]; then
    printf 'config:\n  vault:\n    namespace: %s\n' "$(yaml_string "$VAULT_NAMESPACE")"
  elif [ -n "$trial" ]; then
    printf 'config: # for a trial\n  vault: # for a trial\n'
  fi
  [ -z "$trial" ] || echo "    tls: {required: false} # for a trial"
}

controller_values() {
  [ "$service" = kubernetes-vault ] || echo "fullnameOverride: $(yaml_string "$service")"
  [ "$account" = "$service" ] || printf 'serviceAccount:\n  name: %s\n' "$(yaml_string "$account")"
  may_have_release || printf 'restarts:\n  enabled: true\n'

  # As in values/trial.yaml.
  [ -z "$trial" ] || cat <<EOF
replicaCount: 1 # for a trial
affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: []}} # for a trial
EOF
}

login_values() {
  cat <<EOF
serviceAccountLogin:
  enabled: true
  mount: $(yaml_string "$jwt")
  audience: kubernetes-vault-applications
  rolesHaveAudience: $roles_have_audience
EOF
  login_namespace=${VAULT_NAMESPACE:-}
}

injection_values() {
  [ -z "$login_namespace" ] || printf 'injection:\n  env: [{name: VAULT_NAMESPACE, value: %s}]\n' "$(yaml_string "$login_namespace")"
}

watcher_values() {
  printf 'watcher:\n  enabled: true\n'
  [ -z "$watcher_namespaces" ] || echo "  namespaces: ['$(echo "$watcher_namespaces" | sed "s/,/', '/g")']"
  printf '  vault:\n    mount: %s\n' "$(yaml_string "$jwt")"
}

all_values() {
  installation_values
  vault_values
  controller_values

  # An earlier run may have set up this login, and an existing file says whether the user wants it.
  login_namespace=
  if [ -n "$service_account_login" ]; then
    login_values
  elif [ ! -e "$values_file" ] && [ -n "$jwt_mount" ] && "$vault" read "auth/$jwt/role/applications" > /dev/null 2>&1; then
    login_values
  fi

  injection_values
  [ -z "$watcher" ] || watcher_values
}

warn_of_new_values() {
  case $addr:$trial in
    http://*:) warn "the chart requires https, so Helm will refuse $addr. For a trial, \
delete $values_file, and run this again with --trial." ;;
  esac

  if [ -z "$(ca_certificates)" ] && [ -n "${VAULT_CAPATH:-}${VAULT_SKIP_VERIFY:-}" ]; then
    warn "$values_file has no CA. Unless a public CA has signed Vault's certificate, add yours as vault.caCert."
  fi

  if echo "$controllers" | grep -q "^$namespace " || { [ -n "$jwt_mount" ] && [ -z "$is_reachable" ]; }; then
    warn "this cluster may have a release, whose values \`helm get values\` does not show. Add them to $values_file \
before you use that file, or they are lost."
  fi
}

# Prints the values of the cluster's release, or nothing if Helm shows none.
values_of_release() {
  [ -n "$is_reachable" ] && command -v helm > /dev/null || return 0

  helm get values "$release" --namespace "$namespace" --output yaml 2> /dev/null < /dev/null |
    awk -f "$here/release-values.awk" | grep -vxE 'null|\{\}' || true
}

# create_values_file VALUES
create_values_file() {
  if [ -n "$dry_run" ]; then
    printf '\nWould write %s:\n\n%s\n' "$values_file" "$1"
    return
  fi

  comment="# The values of the installation $installation."
  (set -C && printf '%s\n%s\n' "$comment" "$1" > "$values_file") ||
    stop "cannot create $values_file. Vault is ready, so run this again with another file."
  printf '\nWrote %s. Keep it in Git, and make each later change there.\n' "$values_file"
}

print_lacking_values() {
  values=$(all_values)
  lacking=$(printf '%s\n' "$values" | KEY='' FILE=$values_file LC_ALL=C awk -f "$here/missing-values.awk")

  if [ -z "$lacking" ]; then
    printf '\n%s has all values of this installation.\n' "$values_file"
  else
    printf '\n%s lacks these lines. Add them below the keys that it has:\n\n%s\n' "$values_file" "$lacking"
  fi
}

write_values() {
  release=$(ask_cluster -n "$namespace" get configmap "$service" -o 'jsonpath={.metadata.annotations.meta\.helm\.sh/release-name}')
  case $release in '' | -* | *[!a-z0-9.-]*) release=$service ;; esac

  # An upgrade with a new file must lose no value of an existing release.
  values=
  [ -e "$values_file" ] || values=$(values_of_release)

  if [ -e "$values_file" ]; then
    print_lacking_values
  elif [ -n "$values" ]; then
    create_values_file "$values"
    echo "It has the values of the release $release, without its images."
    [ -n "$dry_run" ] || print_lacking_values
  else
    values=$(all_values)
    create_values_file "$values"
    warn_of_new_values
  fi

  if grep -qsE 'addr"?:[^#]*://(127\.|localhost[^.a-z]|localhost$|\[::1\]|0\.0\.0\.0)' -- "$values_file"; then
    warn "vault.addr in $values_file is a loopback address, which in a pod is the pod itself."
  fi
}

print_helm_command() {
  # In the chart, this directory is next to Chart.yaml.
  chart=CHART
  [ ! -f "$here/../Chart.yaml" ] || chart=$(cd "$here/.." && pwd)

  cat <<EOF

This command installs the chart, applies a change of that file, and upgrades:

  helm upgrade --install $release $(quoted "$chart") -n $namespace --create-namespace --wait --values $(quoted "$values_file")
EOF
}

# For a run without --values.
print_values_to_set() {
  ! is_local || addr="ADDRESS (pods cannot reach $addr: use an address that they can reach)"
  cat <<EOF

Vault is ready. Install the chart in the namespace $namespace, with these values.
--values FILE writes them into a file.

  installation.name=$installation
  vault.addr=$addr
EOF
  [ -z "${VAULT_CACERT:-}" ] || echo "  vault.caCert: the content of $VAULT_CACERT"
  [ -z "${VAULT_NAMESPACE:-}" ] || echo "  config.vault.namespace=$VAULT_NAMESPACE"
  [ -z "$is_kv_known" ] || echo "  installation.store=$kv"
  [ "$service" = kubernetes-vault ] || echo "  fullnameOverride=$service"
  [ "$account" = "$service" ] || echo "  serviceAccount.name=$account"
  [ -z "$watcher" ] || cat <<EOF
  watcher.enabled=true
  watcher.vault.mount=$jwt
  watcher.namespaces: the namespaces to watch, or *
EOF
  [ -z "$service_account_login" ] || cat <<EOF
  serviceAccountLogin.enabled=true
  serviceAccountLogin.mount=$jwt
  serviceAccountLogin.audience=kubernetes-vault-applications
EOF
}
