# shellcheck shell=bash disable=SC2154
# Stands in for `kubernetes-vault`, and follows lines that set `client` to that program, and `root` to the root token.
# It runs each command that takes an installation's file with the policy that `init` has written, in place of that token.
set -uo pipefail

variable=VAULT_TOKEN
[[ -z ${BAO_TOKEN:-} ]] || variable=BAO_TOKEN
if [[ ! ${1:-} =~ ^(apply|trust|lock-out|let-in|remove)$ || ! -f ${2:-} || ${!variable:-} != "$root" ]]; then
    exec "$client" "$@"
fi

name=$(sed -n '/^installation:/,/^[a-z]/s/^  name: "\?\([-a-z0-9]*\).*/\1/p' "$2")
request="{\"policies\": [\"$name-administrator\"], \"type\": \"batch\", \"ttl\": \"5m\"}"

# A batch token has no accessor, which each later search would look up. A case may break Vault or a variable on purpose, and
# the client must then say so itself.
token=$(curl --silent --fail --insecure --noproxy '*' --max-time 30 --header "X-Vault-Token: $root" \
    --header "X-Vault-Namespace: ${VAULT_NAMESPACE:-}" --data "$request" "${BAO_ADDR:-${VAULT_ADDR:-}}/v1/auth/token/create-orphan" |
    jq --raw-output .auth.client_token) 2>/dev/null

export "$variable=${token:-none}"
exec "$client" "$@"
