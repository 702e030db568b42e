# shellcheck shell=bash disable=SC2016,SC2154
# Checks what docs/helm-charts.md says, on a real kubelet, with this machine's PostgreSQL and nginx. kind/readme sources
# this, and has installed the controller.

# It has what a URL and a shell would misread.
DB_PASSWORD="it's p@ss/word \$(id)"

# in_postgresql SCRIPT
in_postgresql() {
    kubectl -n shop exec db-postgresql-0 -c postgresql -- sh -c "$1"
}

# in_nginx CONTAINER SCRIPT
in_nginx() {
    kubectl -n shop exec deployment/nginx -c "$1" -- sh -c "$2"
}

check_postgresql() {
    local variables='printf "%s|" "$QUOTED" "${EMPTY-unset}" "${MISSING-unset}" "$REPLACED" "$JOINED"'
    local text="it's not a reference"
    await logged-in in_postgresql "psql \"\$URL\" --command \"SELECT 'logged' || '-in'\""
    await "password authentication failed" in_postgresql \
        'PGPASSWORD="vault:secret/shop/charts#password" psql --host=127.0.0.1 --username=postgres'
    [[ $(in_postgresql 'cat "$POSTGRES_PASSWORD_FILE"') == "$DB_PASSWORD" ]] || give_up "the password file differs from the secret"
    await "$text||unset|first|$text: first \${vault:secret/shop/charts#token}|" in_postgresql "$variables"
}

check_nginx() {
    await "first /a" in_nginx client 'wget -q -O - http://127.0.0.1:8080/a'
    await first in_nginx nginx 'cat /config/keys/private'
    await "Permission denied" in_nginx client 'cat /config/keys/private'
    await "Read-only file system" in_nginx nginx 'echo >/config/new'
    vault kv patch secret/shop/charts token=second >>"$log"
    await '"second $uri"' in_nginx client 'cat /config/nginx.conf'
    await '"first $uri"' in_nginx nginx 'cat /etc/nginx/nginx.conf'
}

check_charts() {
    if ! has_servers; then
        say "LEFT OUT: references in Secrets and ConfigMaps, which need the Debian packages postgresql and nginx"
        return
    fi
    {
        load_servers
        add_application shop charts
        vault kv put secret/shop/charts password="$DB_PASSWORD" token=first
        kubectl -n shop apply -f "$KIND_DIR/charts.yaml"
    } >>"$log" 2>&1
    check_postgresql
    check_nginx
    await '`pod.boostport.com/vault-resolve: secret/db-postgresql`' kubectl -n shop describe pod unnamed
}
