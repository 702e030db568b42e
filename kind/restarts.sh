# shellcheck shell=bash disable=SC2154
# Checks `restart-containers` on a real kubelet: a StatefulSet recovers from the rotation of its static role. kind/readme
# sources this, and charts.sh has loaded the image with PostgreSQL.

client_pods() {
    kubectl -n restarts get pods --selector=app=client --output=jsonpath="{range .items[*]}$1 {end}"
}

add_static_role() {
    local address
    kubectl -n restarts wait pod/database --for=condition=Ready --timeout="${POD_SECONDS}s"
    address=$(kubectl -n restarts get pod database --output=jsonpath='{.status.hostIP}')
    kubectl -n restarts create configmap database --from-literal=host="$address"
    vault secrets enable database
    vault write database/config/postgres plugin_name=postgresql-database-plugin allowed_roles=app \
        connection_url="postgresql://{{username}}:{{password}}@$address/postgres?sslmode=disable" \
        username=postgres password=password-of-admin
    vault write database/static-roles/app db_name=postgres username=app rotation_period=24h
}

# check_restarts approle|role
check_restarts() {
    local label=pod.boostport.com/vault-$1 role=restarts.default uids
    local state='{.status.containerStatuses[0].ready}/{.status.containerStatuses[0].restartCount}'
    if [[ -z ${has_servers:-} ]]; then
        say "LEFT OUT: restart-containers, which needs the Debian packages postgresql and nginx"
        return
    fi
    {
        kubectl create namespace restarts
        if [[ $1 == approle ]]; then
            sh "$IMAGES_DIR/kubernetes-vault/vault/add-application.sh" --apply --read database/static-creds/app restarts default
        else
            role=applications
            echo 'path "database/static-creds/app" { capabilities = ["read"] }' | vault policy write static-role -
            vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt \
                token_policies=kubernetes-vault-applications,static-role
        fi
        await default kubectl -n restarts get serviceaccounts --output=name
        sed "s|LOGIN}|$label: $role}|" "$KIND_DIR/restarts.yaml" | kubectl -n restarts apply -f -
        add_static_role
        kubectl -n restarts scale statefulset client --replicas=2
    } >>"$log" 2>&1
    await "true/0 true/0" client_pods "$state"
    uids=$(client_pods '{.metadata.uid}')
    vault write -f database/rotate-role/app >>"$log"
    await "true/1 true/1" client_pods "$state"
    [[ $(client_pods '{.metadata.uid}') == "$uids" ]] || give_up "restart-containers has replaced a pod"
    await "Revoked a token from before the restart" kubectl -n restarts logs client-0 -c vault-keep
    { kubectl -n restarts get events && vault secrets disable database && kubectl delete namespace restarts; } >>"$log" 2>&1
}
