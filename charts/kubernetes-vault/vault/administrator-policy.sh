#!/bin/sh
# Prints the least policy with which a token can run all scripts in this directory. It needs neither Vault nor a cluster.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--static-token] | vault policy write kubernetes-vault-administrator -

Prints the policy for an administrator of one installation. A token that may write policies and roles can give itself every
permission. So this policy prevents errors, and does not limit an attacker.

  --static-token   print the policy for setup.sh and pki.sh, and for applications in the mount approle

  INSTALLATION     as for install.sh; default: kubernetes-vault
  KV_MOUNT         as for install.sh; default: secret
  PKI_MOUNT        as for pki.sh; default: pki
EOF
}

case $* in
  '') profile=installation installation=${INSTALLATION:-kubernetes-vault} ;;
  --static-token) profile=static-token installation=${INSTALLATION:-approle} ;;
  -h | --help) usage && exit ;;
  *) echo "$(basename "$0"): unknown option $*" >&2 && usage >&2 && exit 2 ;;
esac

here=$(dirname "$0")
. "$here/names.sh"

kv=${KV_MOUNT:-secret}
pki=${PKI_MOUNT:-pki}
[ "$profile" = static-token ] || pki=$installation-pki
check_name INSTALLATION "$installation"
check_path KV_MOUNT "${kv%/}"
check_path PKI_MOUNT "${pki%/}"

# In the default installation, the policy of an application is NAMESPACE.NAME, which has no prefix.
prefix=${installation}_
[ "$installation" != kubernetes-vault ] || prefix=

cat "$here/administrator.hcl" "$here/administrator-$profile.hcl" |
  sed "s|{installation}|$installation|; s|{kv}|${kv%/}|; s|{pki}|${pki%/}|; s|{prefix}|$prefix|"
