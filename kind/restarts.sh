# shellcheck shell=bash disable=SC2154
# Checks both restarts, `vault-refresh` and `vault-readiness` on a real kubelet. kind/readme sources this, and
# charts.sh has loaded the image with PostgreSQL.

client_pods() {
    kubectl -n restarts get pods --selector=app=client --output=jsonpath="{range .items[*]}$1 {end}"
}

add_database_roles() {
    local address
    kubectl -n restarts wait pod/database --for=condition=Ready --timeout="${POD_SECONDS}s"
    address=$(kubectl -n restarts get pod database --output=jsonpath='{.status.hostIP}')
    kubectl -n restarts create configmap database --from-literal=host="$address"
    vault secrets enable database
    vault write database/config/postgres plugin_name=postgresql-database-plugin allowed_roles=app,web,reports,orders \
        connection_url="postgresql://{{username}}:{{password}}@$address/postgres?sslmode=disable" \
        username=postgres password=password-of-admin
    vault write database/static-roles/app db_name=postgres username=app rotation_period=24h
    vault write database/roles/web db_name=postgres default_ttl=1h creation_statements='CREATE ROLE "{{name}}"'
}

refresh() {
    kubectl -n restarts annotate pods --overwrite "$@" "pod.boostport.com/vault-refresh=$EPOCHREALTIME" >>"$log"
}

# pod_field POD JSONPATH
pod_field() {
    kubectl -n restarts get pod "$1" --output=jsonpath="$2"
}

# `await` gives up long before the default refresh interval.
check_refresh_and_edit() {
    local config=(kubectl -n restarts exec web -c app -- cat /config/config) before
    vault kv put secret/restarts/default password=second >>"$log"
    before=$(date +%s%3N)
    refresh web
    await "text second" "${config[@]}"
    say "a refresh has reached the file after $(($(date +%s%3N) - before)) ms"
    # shellcheck disable=SC2016 # It is a reference.
    kubectl -n restarts patch configmap web --patch='{"data": {"config": "edit ${vault:secret/restarts/default#password}"}}' >>"$log"
    # Any new annotation spares the kubelet's wait of a minute.
    kubectl -n restarts annotate pod web edited=true >>"$log"
    await "edit second" "${config[@]}"
}

check_readiness() {
    local state='{.status.conditions[?(@.type=="Ready")].status}/{.status.containerStatuses[0].restartCount}'
    vault lease revoke -sync -prefix database/creds/web >>"$log"
    refresh web
    await False/0 pod_field web "$state"
    await "A variable has a secret from database/creds/web" kubectl -n restarts describe pod web
    kubectl -n restarts exec web -c app -- touch /exit
    await True/1 pod_field web "$state"
}

# A pod may restart one second after its read, and then has new logs.
has_new_password() {
    kubectl -n restarts logs "$1" --all-containers | grep -E 'Updated the files|restart with the files' && echo "it has"
}

check_restart_while_sealed() {
    local state='{.status.containerStatuses[0].ready}/{.status.containerStatuses[0].restartCount}' uids
    await "true/0 true/0" client_pods "$state"
    uids=$(client_pods '{.metadata.uid}')
    vault write -f database/rotate-role/app >>"$log"
    refresh --selector=app=client
    await "it has" has_new_password client-0
    await "it has" has_new_password client-1
    { vault operator seal && client_pods "$state"; } >>"$log"
    await "true/1 true/1" client_pods "$state"
    vault operator unseal "$(sed -n 's/^Unseal Key: //p' "$log.vault")" >>"$log"
    [[ $(client_pods '{.metadata.uid}') == "$uids" ]] || give_up "restart-containers has replaced a pod"
    [[ ! $(kubectl -n restarts get events) =~ InitContainerUnreachable|VaultUnavailable ]] ||
        give_up "the controller warns of a restart in place"
}

check_draining_worker() {
    await "the pod is being deleted" kubectl -n restarts logs worker -c vault-keep
    kubectl -n restarts exec worker -c vault-keep -- /kubernetes-vault-init ready || give_up "a draining pod has lost its sidecar"
    kubectl -n restarts exec worker -c app -- touch /exit
}

check_token_of_another_user() {
    local pod=own-token-with-keep
    await 1777 kubectl -n restarts logs $pod -c app
    kubectl -n restarts wait pod/$pod --for=condition=Ready --timeout="${POD_SECONDS}s" >>"$log"
    # shellcheck disable=SC2016 # The pod's shell expands it.
    kubectl -n restarts exec $pod -c root -- sh -c 'kill -KILL $(pidof kubernetes-vault-init)'
    await 1/true pod_field $pod '{.status.initContainerStatuses[1].restartCount}/{.status.initContainerStatuses[1].ready}'
    refresh $pod
    await "Asking Vault" kubectl -n restarts logs $pod -c vault-keep
    await written kubectl -n restarts exec $pod -c app -- cat /credentials/token
}

secrets() {
    kubernetes-vault secrets -n restarts "$@"
}

# Only the kubelet's restart brings the new variable, so `--wait` must outlast it.
check_wait_follows_rotation() {
    secrets -l app=rotated --wait 2m >>"$log" 2>&1 || give_up "a new pod is not current"
    vault kv put secret/restarts/default/rotated password=second >>"$log"
    ! secrets -l app=rotated >>"$log" || give_up "a pod with an old password is not reported"
    refresh rotated
    secrets -l app=rotated --wait 3m >>"$log" 2>&1 || give_up "--wait has missed the end of a rotation"
    [[ $(kubectl -n restarts exec rotated -c app -- env) == *PASSWORD=second* ]] || give_up "--wait has ended too early"
    say "--wait has followed a rotation to its end"
}

# The kubelet mounts a file with subPath again when it restarts the container.
check_verdict_for_sub_path() {
    refresh mounted
    await "Restart the pods" secrets -l app=mounted
    await first kubectl -n restarts exec mounted -c app -- cat /password

    # The manual asks for this pause. A status has whole seconds, so an exit in the second of the change gives `unknown`.
    sleep 1
    kubectl -n restarts exec mounted -c app -- touch /exit
    secrets -l app=mounted --wait 1m >>"$log" 2>&1 || give_up "a restarted container is not current"
    await second kubectl -n restarts exec mounted -c app -- cat /password
}

# has_valid_user POD
has_valid_user() {
    local user
    # shellcheck disable=SC2016 # The pod's shell expands it.
    user=$(kubectl -n restarts exec "$1" -c app -- sh -c 'echo "$PGUSER"') &&
        kubectl -n restarts exec database -- psql postgresql://postgres:password-of-admin@127.0.0.1 \
            --command="SELECT 'it' || ' has' FROM pg_roles WHERE rolname = '$user'"
}

# This follows the recipe for a leaked secret.
check_stateful_set_recovers() {
    local ready=(kubectl -n restarts get statefulset queue '--output=jsonpath=ready={.status.readyReplicas}')
    kubectl -n restarts apply -f "$KIND_DIR/restarts-queue.yaml" >>"$log"
    await ready=2 "${ready[@]}"
    vault lease revoke -sync -prefix database/creds/web >>"$log"
    refresh --selector=app=queue
    secrets -l app=queue --wait 3m >>"$log" 2>&1 || give_up "the StatefulSet does not recover"
    await ready=2 "${ready[@]}"
    await "it has" has_valid_user queue-1
    await "it has" has_valid_user queue-0
    say "a StatefulSet with vault-readiness has recovered from a revocation"
}

# check_restarts approle|role
check_restarts() {
    local label=pod.boostport.com/vault-$1 role=restarts.default
    if ! has_servers; then
        say "LEFT OUT: restart-containers and the recipe for a leak, which need the Debian packages postgresql and nginx"
        return
    fi
    {
        kubectl create namespace restarts
        if [[ $1 == approle ]]; then
            add_application restarts default database/static-creds/app database/creds/web
        else
            role=applications
            echo 'path "database/*" { capabilities = ["read"] }' | vault policy write static-role -
            vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt \
                token_policies=kubernetes-vault-applications,static-role
        fi
        await default kubectl -n restarts get serviceaccounts --output=name
        sed "s|LOGIN}|$label: $role}|" "$KIND_DIR/restarts.yaml" | kubectl -n restarts apply -f -
        add_database_roles
        vault kv put secret/restarts/default password=first
        vault kv put secret/restarts/default/rotated password=first
        sed "s|LOGIN}|$label: $role}|" "$KIND_DIR/restarts-pods.yaml" | kubectl -n restarts apply -f -
        kubectl -n restarts scale statefulset client --replicas=2
    } >>"$log" 2>&1
    await first kubectl -n restarts logs run-secrets -c app
    await written kubectl -n restarts logs own-token -c app
    await "true true" kubectl -n restarts get pods --selector=app=single --output=jsonpath='{..containerStatuses[0].ready}'
    kubectl -n restarts delete pod worker --wait=false >>"$log"
    await "Stopping container vault-keep" kubectl -n restarts describe pod worker
    check_refresh_and_edit
    check_readiness
    check_token_of_another_user
    check_wait_follows_rotation
    check_verdict_for_sub_path
    check_restart_while_sealed
    check_draining_worker
    # Only this installation has a controller.
    if [[ $1 == approle ]]; then
        check_stateful_set_recovers
        check_leak
        check_watcher
    fi
    { kubectl -n restarts get events && vault secrets disable database && kubectl delete namespace restarts; } >>"$log" 2>&1
}
