# shellcheck shell=bash disable=SC2154
# Checks single pods in the mesh. None has an annotation for it.

APPROLE=pod.boostport.com/vault-approle=shop.default
ACCOUNT_ROLE=pod.boostport.com/vault-role=applications
# Of each login, for a median.
MEASURED_STARTS=5

# start_pod NAME LABEL [REFERENCE [ANNOTATION]]: the pod logs the value.
start_pod() {
    # shellcheck disable=SC2016 # The pod's shell expands it.
    kubectl -n shop run "$1" --labels="$2" --image="$SERVERS_IMAGE" --env="VALUE=vault:${3:-secret/shop/default#password}" \
        ${4:+"--annotations=pod.boostport.com/vault-$4"} \
        --command -- sh -c 'trap exit TERM; echo "value=$VALUE"; sleep 3600 & wait'
}

# pod_log NAME [OPTION]
pod_log() {
    kubectl -n shop logs "$1" -c "$@"
}

check_both_logins() {
    start_pod approle "$APPROLE"
    start_pod account "$ACCOUNT_ROLE"

    await value=first pod_log approle
    await value=first pod_log account
    kubectl -n shop delete pod approle account
}

# measure_start NAME LABEL: appends the milliseconds from `kubectl run` to the application's first line to $work/NAME.
measure_start() {
    local created started
    created=$(date +%s%3N)
    start_pod "$1" "$2"
    wait_until_ready shop "pod/$1"
    await value=first pod_log "$1"

    started=$(pod_log "$1" --timestamps)
    echo $(($(date --date="${started%% *}" +%s%3N) - created)) >>"$work/$1"
    kubectl -n shop delete pod "$1"
}

measure_starts() {
    local round login
    for ((round = 0; round < MEASURED_STARTS; round++)); do
        measure_start approle "$APPROLE"
        measure_start account "$ACCOUNT_ROLE"
    done

    for login in approle account; do
        say "$mesh: the starts with the $login login took $(sort --numeric-sort "$work/$login" | xargs) ms" 2>&6
    done
}

# Those of the role `long` outlive the run, unless they are revoked.
database_users() {
    kubectl -n vault exec postgres -c postgres -- psql --host=127.0.0.1 --username=postgres --tuples-only \
        --command="SELECT 'users=' || count(*) FROM pg_roles WHERE rolname LIKE 'v-%-long-%'"
}

check_job() {
    kubectl -n shop apply -f "$MESH_DIR/job.yaml"
    kubectl -n shop wait --for=condition=Complete job/migration --timeout="${POD_SECONDS}s"

    await -long- kubectl -n shop logs job/migration -c app
    await users=0 database_users
}

# The kubelet also restarts a proxy in the pod, and its init container.
check_restart_in_place() {
    local secret=secret/shop/default/in-place pod
    vault kv put "$secret" password=first
    start_pod approle "$APPROLE" "$secret#password" on-change=restart-containers
    start_pod account "$ACCOUNT_ROLE" "$secret#password" on-change=restart-containers
    wait_until_ready shop pod/approle pod/account

    vault kv put "$secret" password=second
    kubectl -n shop annotate pod approle account pod.boostport.com/vault-refresh=now
    for pod in approle account; do
        await value=second pod_log "$pod"
        await accepting kubectl -n shop exec "$pod" -c "$pod" -- pg_isready --host=postgres.vault.svc
    done
    kubectl -n shop delete pod approle account
}

# The sidecar needs the mesh until it has exited.
check_revocation() {
    start_pod ending "$APPROLE" database/creds/long#username keep=true
    wait_until_ready shop pod/ending
    await users=1 database_users

    kubectl -n shop delete pod ending
    await users=0 database_users
}

check_no_warnings() {
    local warnings findings
    warnings=$(kubectl -n shop get events --field-selector=type=Warning,reportingComponent=kubernetes-vault)
    [[ -z $warnings ]] || give_up "healthy pods have got warnings: $warnings"

    findings=$(controller 0 check --output=json)
    [[ $findings != *"value mesh"* ]] || give_up "check names the value mesh, which is set"
    helm test kubernetes-vault -n kubernetes-vault --logs
}
