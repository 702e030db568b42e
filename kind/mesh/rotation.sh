# shellcheck shell=bash disable=SC2154
# Checks rolling restarts: those of an application under load, with a lost leader between them, and the controller's.

# wait_for_rollout GENERATION
wait_for_rollout() {
    kubectl -n shop wait deployment/orders --for="jsonpath={.status.observedGeneration}=$1" --timeout="${SECTION_SECONDS}s"
    kubectl -n shop rollout status deployment/orders --timeout="${SECTION_SECONDS}s"
}

# leader_of NUMBER: the leader's pod, as that replica knows it.
leader_of() {
    { controller "$1" status --output=json || true; } | jq -r '.leader as $node | .members[] | select(.node == $node) | .pod'
}

# has_other_leader OLD_POD
has_other_leader() {
    local leader
    leader=$(leader_of $(((${1##*-} + 1) % 3)))
    if [[ -n $leader && $leader != "$1" ]]; then
        echo "$leader leads"
    fi
}

# A frozen process hands nothing over, and closes no connection.
lose_leader() {
    local leader container pid
    leader=$(leader_of 0)
    container=$(kubectl -n kubernetes-vault get pod "$leader" --output=jsonpath='{.status.containerStatuses[0].containerID}')
    pid=$(docker exec "$NODE" crictl inspect "${container##*/}" | jq -e .info.pid)

    docker exec "$NODE" kill -STOP "$pid"
    await " leads" has_other_leader "$leader"
    check_both_logins
    kubectl -n kubernetes-vault delete pod "$leader" --grace-period=1
}

check_rotations() {
    local answers=$work/answers users
    kubectl -n shop apply -f "$MESH_DIR/orders.yaml"
    wait_for_rollout 1

    # shellcheck disable=SC2016 # The pod's shell expands it. An empty answer becomes an empty line.
    kubectl -n shop run client --image="$SERVERS_IMAGE" --command -- sh -c 'trap exit TERM
        while sleep 0.2; do echo "$(busybox timeout 10 busybox wget -qO- http://orders:8080/cgi-bin/user 2>&1)"; done'
    wait_for_rollout 2
    lose_leader
    wait_for_rollout 3
    await "<3 pods>" count_pods

    pod_log client >"$answers"
    kubectl -n shop delete pod/client deployment/orders
    if grep -v '^v-.*-short-' "$answers"; then
        give_up "requests have failed during the rotations"
    fi

    users=$(sort --unique "$answers" | wc -l)
    ((users > 6)) || give_up "the client has seen only $users users, so not all three generations have answered"
    say "$mesh: $(wc -l <"$answers") requests as $users users of the database, and none has failed" 2>&6
}

count_pods() {
    echo "<$(kubectl -n shop get pods --selector=app=orders --output=name | wc -l) pods>"
}

check_controller_update() {
    wait_for_controller
    restart_controller
    controller 0 status
    check_both_logins
}
