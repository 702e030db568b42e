#!/bin/sh
# Creates the certificates of deploy/external-ca with openssl, in the current directory. NAMESPACE is the controller's.
#
# They are valid for 90 days. To renew them, run it again in the same directory: it keeps the CA that it finds there.
set -eu
case $* in
  '') ;;
  -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;;
  *) echo "$0 takes no arguments. See $0 --help" >&2 && exit 2 ;;
esac
umask 077

[ -e ca.key ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -days 3650 \
  -subj "/CN=example CA" -keyout ca.key -out ca.crt

issue() { # issue NAME SUBJECT_ALT_NAMES
  openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.csr"
  printf 'subjectAltName=%s\nextendedKeyUsage=serverAuth,clientAuth\n' "$2" > "$1.ext"
  openssl x509 -req -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days 90 -extfile "$1.ext" -out "$1.crt"
  rm "$1.csr" "$1.ext"
}

# The metrics endpoint: the name that Prometheus is told to expect (server_name).
issue metrics DNS:kubernetes-vault
# Replicas: the URI that identifies a replica.
issue peer "URI:kubernetes-vault://${NAMESPACE:-kubernetes-vault}/kubernetes-vault/peer"
issue prometheus DNS:prometheus
