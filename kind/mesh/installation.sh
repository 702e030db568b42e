# shellcheck shell=bash disable=SC2034,SC2154
# Sets up the cluster, Vault and our chart, first outside of the mesh and then in it.

CHART=$IMAGES_DIR/kubernetes-vault
NODE=$CLUSTER_PREFIX-one-node-control-plane

start_cluster() {
    "$KIND_DIR/down"
    "$KIND_DIR/up" --for-a-run one-node

    docker image inspect "$VAULT_IMAGE" >/dev/null || docker pull "$VAULT_IMAGE"
    docker save --output "$work/vault.tar" "$VAULT_IMAGE"
    "$KIND_DIR/load" "$IMAGES_DIR"/{controller,init}.tar "$work/vault.tar" "$peers/kube-router.tar"
    load_servers /bin/busybox /bin/prometheus
    add_vault_command
    add_client

    sed "s|IMAGE|$(image_of "$peers/kube-router.tar")|" "$MESH_DIR/network-policies.yaml" | kubectl apply -f -
    wait_until_ready kube-system pod/kube-router
}

# wait_until_ready NAMESPACE POD...
wait_until_ready() {
    kubectl -n "$1" wait --for=condition=Ready --timeout="${POD_SECONDS}s" "${@:2}"
}

# create_meshed_namespace NAME
create_meshed_namespace() {
    kubectl create namespace "$1"
    join_mesh "$1"
    kubectl -n "$1" wait --for=create serviceaccount/default --timeout="${POD_SECONDS}s"
}

# controller NUMBER ARGUMENT...
controller() {
    kubectl -n kubernetes-vault exec "kubernetes-vault-$1" -c kubernetes-vault -- kubernetes-vault "${@:2}"
}

wait_for_controller() {
    kubectl -n kubernetes-vault rollout status statefulset/kubernetes-vault --timeout="${SECTION_SECONDS}s"
}

restart_controller() {
    kubectl -n kubernetes-vault rollout restart statefulset/kubernetes-vault
    wait_for_controller
}

# upgrade OPTION...
upgrade() {
    helm upgrade kubernetes-vault "$CHART" -n kubernetes-vault --reuse-values "$@"
    wait_for_controller
}

# set_up_vault OPTION...: sets up the Vault of VAULT_ADDR for both logins, and writes a new file. The cluster has one node.
set_up_vault() {
    await kv vault read -field=type sys/mounts/secret
    rm -f "$work/values.yaml"
    kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file "$work/values.yaml" \
        --service-account-login --trial --yes "$@"
    add_application shop default 'database/creds/*'
    vault kv put secret/shop/default password=first
}

# install_release OPTION...
install_release() {
    helm install kubernetes-vault "$CHART" -n kubernetes-vault --create-namespace --values "$work/values.yaml" "$@"
    wait_for_controller
}

# Stops Vault on this machine, or the port-forward to the one in the cluster.
disconnect_vault() {
    [[ -n ${vault_pid:-} ]] || return 0
    kill "$vault_pid" || true
    wait "$vault_pid" || true
    vault_pid=
}

# Only the applications are in the mesh. Vault runs on this machine, with TLS.
install_outside_of_the_mesh() {
    start_vault "$work"
    create_meshed_namespace shop
    set_up_vault
    install_release
}

move_controller_into_the_mesh() {
    join_mesh kubernetes-vault
    check_without_the_value
    upgrade --set "mesh=$mesh,networkPolicy.enabled=true"
}

# Vault accepts only the mesh, and leaves TLS to it. The controller has three replicas and both NetworkPolicies.
install_with_vault_in_the_mesh() {
    local api_server
    helm uninstall kubernetes-vault -n kubernetes-vault --wait --cascade=foreground
    kubectl delete namespace shop
    disconnect_vault

    create_meshed_namespace shop
    create_meshed_namespace vault
    sed "s|VAULT_IMAGE|$VAULT_IMAGE|" "$MESH_DIR/servers.yaml" | kubectl -n vault apply -f -
    wait_until_ready vault pod/vault pod/postgres

    kubectl -n vault port-forward pod/vault "$VAULT_PORT:8200" >/dev/null 6>&- 7>&- &
    vault_pid=$!
    unset VAULT_CACERT
    export VAULT_ADDR=http://127.0.0.1:$VAULT_PORT POD_VAULT_ADDR=http://vault.vault.svc:8200

    api_server=$(kubectl -n default get endpointslice kubernetes --output=jsonpath='{.endpoints[0].addresses[0]}')
    bash "$REPOSITORY/scripts/blocks" "$REPOSITORY/docs/install.md" egress |
        sed "s|10.0.0.0/28|$api_server/32|" >"$work/egress.yaml"
    set_up_vault --pod-vault-addr "$POD_VAULT_ADDR" --watcher-namespaces shop
    install_release --values "$work/egress.yaml" --set "mesh=$mesh,replicaCount=3"
    add_database
}

add_database() {
    local create="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"
    vault secrets enable database
    vault write database/config/postgres plugin_name=postgresql-database-plugin allowed_roles='*' \
        connection_url='postgresql://{{username}}:{{password}}@postgres.vault.svc/postgres?sslmode=disable' \
        username=postgres password=password-of-admin

    vault write database/roles/long db_name=postgres default_ttl=1h creation_statements="$create"
    vault write database/roles/short db_name=postgres default_ttl=150s max_ttl=180s creation_statements="$create"
}
