#!/bin/sh
# Gives Prometheus a client certificate for the controller's metrics. Run it again within 90 days.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--force]

Lets the installation's CA issue a certificate for 90 days. Writes it into the Secret kubernetes-vault-scraper, in the controller's
namespace. The chart's serviceMonitor.tlsSecret names that Secret.

  --apply        change the cluster. Without it, the script only prints what it would change
  --force        go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR     Vault's address
  VAULT_TOKEN    a token with the rules of administrator-policy.sh
  INSTALLATION   default: the installation of kubectl's cluster
  SERVICE        the start of the Secret's name; default: that of the installation
  PKI_MOUNT      with a static token, as for pki.sh; default: pki

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

apply=
is_forced=
for option; do
  case $option in
    --apply) apply=yes ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    *) echo "$(basename "$0"): unknown option $option" >&2 && usage >&2 && exit 2 ;;
  esac
done

here=$(dirname "$0")
. "$here/common.sh"
. "$here/installation.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
needs_evidence=yes

check_variables
needs_kubectl
use_installation
find_recorded_controller

if ! has_line "$installations" "$installation"; then
  pki=${PKI_MOUNT:-pki}
  pki=${pki%/}
  check_path PKI_MOUNT "$pki"
fi
secret=$service-scraper

# The key is on no command line and in no file. The bundle has the key and the certificate, and each reader takes its part.
write_secret() {
  if [ -n "$dry_run" ]; then
    echo "Would write a certificate of $pki/issue/prometheus into the Secret $namespace/$secret" >&2
    return
  fi

  bundle=$(run "$vault" write -field=certificate "$pki/issue/prometheus" common_name=prometheus ttl=2160h format=pem_bundle)
  bundle=$(printf '%s\n' "$bundle" | base64 | tr -d '\n')
  ca=$(printf '%s\n' "$certificate" | base64 | tr -d '\n')

  # An apply by the client would copy the key into an annotation.
  printf 'apiVersion: v1\nkind: Secret\nmetadata: {name: "%s"}\ndata: {ca.crt: "%s", tls.crt: "%s", tls.key: "%s"}\n' \
    "$secret" "$ca" "$bundle" "$bundle" | run kubectl -n "$namespace" apply --server-side --force-conflicts -f -
}

has_ca "$pki" || stop "Vault has no CA at $pki/. Run install.sh, or with a static token pki.sh."
has_namespace "$namespace" || stop "the namespace $namespace does not exist. Install the chart first."
show_installation "with the controller $namespace/$service"

needs update "$pki/issue/prometheus"
needs_in_cluster patch "secrets/$secret" -n "$namespace"
[ -n "$(ask_cluster -n "$namespace" get secret "$secret" -o name)" ] || needs_in_cluster create secrets -n "$namespace"
plan write_secret
run_plan

if [ -z "$apply" ]; then
  printf '\nNothing was changed. To write the Secret, run this again with --apply.\n'
else
  printf '\nThe certificate is valid for 90 days. Run this again before it expires.\n'
fi
