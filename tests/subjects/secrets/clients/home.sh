# Runs before each row, in a new home directory. A row may change `cluster`, `user`, `context` and `flags`.
set -eu

cluster="certificate-authority: cluster-ca.crt"
user="client-certificate: admin.crt, client-key: admin.key"
context=""
flags=()
export KUBECONFIG=$HOME/config VAULT_CACERT=$HOME/vault-ca.crt

# Runs after the row, unless the row has written the file.
write_config() {
    cat >config <<END
current-context: it
clusters: [{name: it, cluster: {server: "$SERVER", $cluster}}]
contexts: [{name: it, context: {cluster: it, user: it, $context}}]
users: [{name: it, user: {$user}}]
END
}

# program NAME SCRIPT: each run adds a line to the file `runs`.
program() {
    printf '#!/bin/sh\necho >>runs\n%s\n' "$2" >"$1"
    chmod +x "$1"
}

# plugin SCRIPT STATUS: a login plugin that runs SCRIPT, and then prints a credential.
plugin() {
    local api=client.authentication.k8s.io/v1
    echo "{\"status\": {${2:-}}, \"apiVersion\": \"$api\", \"kind\": \"ExecCredential\"}" >credential
    program login "$1; cat credential"
    user="exec: {apiVersion: $api, command: ./login, interactiveMode: IfAvailable, provideClusterInfo: true,
      args: [--client-secret=$MARKER], env: [{name: CLOUD_KEY, value: $MARKER}]}"
}

# token TOKEN SECONDS: the status of a token that expires.
token() {
    echo "\"token\": \"$1\", \"expirationTimestamp\": \"$(date -u -d "$2 seconds" +%FT%TZ)\""
}

helper() {
    program helper "$1"
    echo "token_helper = \"$HOME/helper\"" >.vault
    unset VAULT_TOKEN
}

# version_1 CA: replaces admin.crt. Since 3.2, OpenSSL writes that version only on request.
version_1() {
    local request=(openssl req -new -key admin.key -subj /O=system:masters/CN=old)
    "${request[@]}" -x509v1 -config /dev/null -CA "$1" -CAkey "$1" -out admin.crt 2>/dev/null ||
        "${request[@]}" | openssl x509 -req -CA "$1" -set_serial 1 -out admin.crt 2>/dev/null
    [[ $(openssl x509 -in admin.crt -text) == *"Version: 1 "* ]]
}

# served URL: prints the server's own certificate.
served() {
    openssl s_client -connect "${1#https://}" </dev/null 2>/dev/null | openssl x509
}
