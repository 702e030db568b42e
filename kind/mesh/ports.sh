# shellcheck shell=bash disable=SC2154
# Checks who reaches the ports of the controller and the watcher.

# from_pod NAMESPACE POD COMMAND
from_pod() {
    kubectl -n "$1" exec "$2" -c "$2" -- sh -c "$3"
}

# start_prometheus NAME
start_prometheus() {
    sed "s|NAME|$1|" "$MESH_DIR/prometheus.yaml" | kubectl -n monitoring apply -f -

    # Three replicas and the watcher.
    await ',"4"]' from_pod monitoring "$1" "busybox wget -qO- 'http://127.0.0.1:9090/api/v1/query?query=sum(up)'"
}

check_prometheus() {
    kubectl create namespace monitoring
    kubectl -n monitoring wait --for=create serviceaccount/default --timeout="${POD_SECONDS}s"
    vault read -field=certificate kubernetes-vault-pki/cert/ca >"$work/ca.crt"
    vault write -field=certificate kubernetes-vault-pki/issue/prometheus common_name=prometheus format=pem_bundle >"$work/client.pem"
    kubectl -n monitoring create secret generic scraper --from-file="$work/ca.crt" --from-file="$work/client.pem"

    start_prometheus outside
    if from_pod monitoring outside "busybox wget -qO- $POD_VAULT_ADDR/v1/sys/seal-status"; then
        give_up "Vault answers a pod outside of the mesh, so mutual TLS is not strict"
    fi

    join_mesh monitoring
    start_prometheus inside
    from_pod monitoring inside "busybox wget -qO- $POD_VAULT_ADDR/v1/sys/seal-status"
}

# A proxy accepts each connection. Only the controller answers text with an error.
open_ports() {
    local address port answer open=()
    address=$(kubectl -n kubernetes-vault get pod kubernetes-vault-0 --output=jsonpath='{.status.podIP}')

    for port in 8080 9090 45678 45679 45680; do
        answer=$(from_pod shop neighbour "(echo 'this is not a handshake of TLS'; sleep 1) |
            busybox timeout 5 busybox nc $address $port | busybox wc -c")
        if ((answer > 0)); then
            open+=("$port")
        fi
    done
    echo "<${open[*]}>"
}

# Threat 14 of docs/security.md: no application reaches the ports between replicas, not even through a tunnel.
check_closed_ports() {
    start_pod neighbour "$APPROLE"
    wait_until_ready shop pod/neighbour
    [[ $(open_ports | tee -a "$log") == "<45680>" ]] || give_up "an application must reach port 45680, and no other"

    # This shows that the policies have closed them.
    upgrade --set networkPolicy.enabled=false --set-json 'networkPolicy.extraEgress=[]'
    await "<8080 9090 45678 45679 45680>" open_ports
}
