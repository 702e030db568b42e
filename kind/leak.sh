# shellcheck shell=bash disable=SC2154
# Follows the recipe for a leak in docs/recovery.md, with a KV secret, a static role and a lease. kind/readme sources
# this, and restarts.sh has started PostgreSQL.

LEAKED_PATHS=(secret/shop/web database/static-creds/reports database/creds/orders)

add_leaking_application() {
    # The proof covers the whole namespace, and earlier checks have left pods there that fail on purpose.
    kubectl delete namespace shop --ignore-not-found
    kubectl create namespace shop

    vault kv put secret/shop/web password=leaked
    vault write database/static-roles/reports db_name=postgres username=reports rotation_period=24h
    vault write database/roles/orders db_name=postgres default_ttl=1h \
        creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"
    add_application shop web database/static-creds/reports database/creds/orders

    kubectl -n shop apply -f "$KIND_DIR/leak.yaml"
    kubectl -n shop rollout status deployment/web --timeout="${POD_SECONDS}s"
}

# web_variable POD NAME
web_variable() {
    kubectl -n shop exec "$1" -c web -- sh -c "echo \"\$$2\""
}

# database_login POD REPORTS|ORDERS: prints PostgreSQL's response to the container's credentials.
database_login() {
    local user password
    user=$(web_variable "$1" "$2_USER")
    password=$(web_variable "$1" "$2_PASSWORD")

    kubectl -n restarts exec database -- psql "host=127.0.0.1 dbname=postgres user=$user password=$password" \
        --command="SELECT 'logged' || '-in'" 2>&1 || true
}

# web_pods_have KV_VALUE DATABASE_RESPONSE: this never waits, because that would hide a proof that comes too early.
web_pods_have() {
    local pods pod role response
    mapfile -t pods < <(kubectl -n shop get pods --output=json |
        jq -r '.items[] | select(.status.containerStatuses[0].state.running) | .metadata.name')
    ((${#pods[@]} == 2)) || give_up "web runs in ${#pods[@]} pods instead of 2"

    for pod in "${pods[@]}"; do
        [[ $(web_variable "$pod" PASSWORD) == "$1" ]] || give_up "$pod does not have the password \"$1\""

        for role in REPORTS ORDERS; do
            response=$(database_login "$pod" "$role")
            [[ $response == *"$2"* ]] || give_up "PostgreSQL does not say \"$2\" to $role of $pod: $response"
        done
    done
}

# proof_fails [PATH]: runs in the reader's shell, which has $changed.
proof_fails() {
    local output code=0
    # shellcheck disable=SC1091 # `follow` writes it.
    output=$(cd "$work" && source variables && kubernetes-vault secrets -n shop --prove --changed-at "$changed" "$@" 2>&1) || code=$?
    echo "$output" >>"$log"

    # An empty selection also exits with 1.
    [[ $code == 1 && $output == *Deployment/web* ]] ||
        give_up "--prove $* exits with $code before the restart, but must exit with 1 and name Deployment/web"
}

# set_readers_token TOKEN: for the next sections that `follow` runs.
set_readers_token() {
    printf 'export VAULT_TOKEN=%q\n' "$1" >>"$work/variables"
}

check_leak() {
    local token path
    add_leaking_application >>"$log" 2>&1
    web_pods_have leaked logged-in

    follow docs/recovery.md leak
    web_pods_have leaked "password authentication failed"

    # The proof must need no more than the manual's policy.
    bash "$REPOSITORY/scripts/blocks" "$REPOSITORY/docs/find-old-secrets.md" policy | vault policy write proof - >>"$log"
    token=$(vault token create -policy=proof -field=token)
    set_readers_token "$token"

    proof_fails
    for path in "${LEAKED_PATHS[@]}"; do
        proof_fails "$path"
    done

    follow docs/recovery.md leak-restart
    follow docs/recovery.md leak-check
    web_pods_have not-leaked logged-in

    set_readers_token "$VAULT_TOKEN"
    kubectl -n shop delete deployment web >>"$log"
    say "the recipe for a leak has replaced a KV secret, a static role's password and a lease"
}
