# shellcheck shell=bash disable=SC2034,SC2154
# Installs Istio's ambient mode with strict mutual TLS, and otherwise with its defaults.

MESH_FILES=(istio/{pilot.tar,install-cni.tar,ztunnel.tar,base,istiod,cni,ztunnel})

install_mesh() {
    local from=$peers/istio part
    "$KIND_DIR/load" "$from"/{pilot,install-cni,ztunnel}.tar
    helm install base "$from/base" -n istio-system --create-namespace

    # CLOUD_PLATFORM turns the search for a cloud's metadata off. The default requests would not fit on two cores.
    for part in istiod:pilot cni:install-cni ztunnel:ztunnel; do
        helm install "${part%:*}" "$from/${part%:*}" -n istio-system --wait \
            --set "profile=ambient,image=$(image_of "$from/${part#*:}.tar")" \
            --set env.CLOUD_PLATFORM=none,resources.requests.cpu=50m
    done
    kubectl -n istio-system rollout status daemonset --timeout="${POD_SECONDS}s"

    kubectl apply -f - <<'EOF'
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata: {name: default, namespace: istio-system}
spec:
  mtls: {mode: STRICT}
EOF
}

# join_mesh NAMESPACE
join_mesh() {
    kubectl label --overwrite namespace "$1" istio.io/dataplane-mode=ambient
}

# The tunnel keeps the address of a caller, so only a NetworkPolicy needs the value.
check_without_the_value() {
    upgrade --set networkPolicy.enabled=false
    restart_controller
    check_both_logins
}
