# shellcheck shell=bash disable=SC2154
# Stands in for `sh`, and follows lines that set `tools` to a PATH, `scripts` to deploy/vault, and `root` to the root token.
# It runs a script for Vault with the policy of administrator-policy.sh in place of that token.
set -uo pipefail

variable=VAULT_TOKEN
[[ -z ${BAO_TOKEN:-} ]] || variable=BAO_TOKEN
if [[ ${1:-} != *vault/*.sh || $1 == */administrator-policy.sh || ${!variable:-} != "$root" ]]; then
    exec /bin/sh "$@"
fi

policy() {
    /bin/sh "$scripts/administrator-policy.sh" "$@"
}

# The script may find an installation that no variable names, so this has those of the manual too.
rules() {
    case ${1##*/}:${INSTALLATION:-} in
    setup.sh:* | pki.sh:* | *:approle) policy --static-token ;;
    *:) policy && INSTALLATION=staging KV_MOUNT=staging-secret policy ;;
    *) policy && KV_MOUNT=staging-secret policy ;;
    esac
}

# post PATH: sends the JSON on standard input.
post() {
    curl --silent --fail --insecure --noproxy '*' --max-time 30 --header "X-Vault-Token: $root" \
        --header "X-Vault-Namespace: ${VAULT_NAMESPACE:-}" --data @- "${BAO_ADDR:-${VAULT_ADDR:-}}/v1/$1"
}

# A batch token has no accessor, which each later search would look up. But it cannot create the controller's token.
type="batch"
[[ $1 != */setup.sh ]] || type=service

# A case may break Vault or a variable on purpose. The script must then say so itself.
token=$(
    PATH=$tools
    rules "$1" | jq --raw-input --slurp '{policy: .}' | post sys/policies/acl/tests-administrator
    post auth/token/create-orphan <<<"{\"policies\": [\"tests-administrator\"], \"type\": \"$type\", \"ttl\": \"5m\"}" |
        jq --raw-output .auth.client_token
) 2>/dev/null

export "$variable=${token:-none}"
exec /bin/sh "$@"
