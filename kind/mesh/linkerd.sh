# shellcheck shell=bash disable=SC2034,SC2154
# Installs Linkerd with strict mutual TLS, and otherwise with its defaults.

MESH_FILES=(linkerd/{controller.tar,proxy.tar,linkerd-crds,linkerd-control-plane})

install_mesh() {
    local from=$peers/linkerd controller proxy
    controller=$(image_of "$from/controller.tar")
    proxy=$(image_of "$from/proxy.tar")
    "$KIND_DIR/load" "$from"/{controller,proxy}.tar

    openssl ecparam -name prime256v1 -genkey -noout -out "$work/issuer.key"
    openssl req -x509 -key "$work/issuer.key" -days 90 -subj /CN=identity.linkerd.cluster.local -out "$work/issuer.crt"

    # The heartbeat is the only part that connects to the internet.
    helm install linkerd-crds "$from/linkerd-crds" -n linkerd --create-namespace --set installGatewayAPI=true
    helm install linkerd "$from/linkerd-control-plane" -n linkerd --wait \
        --set disableHeartBeat=true,proxy.defaultInboundPolicy=all-authenticated,webhookFailurePolicy=Fail \
        --set-string "controllerImage=${controller%:*},proxy.image.name=${proxy%:*},linkerdVersion=${proxy##*:}" \
        --set-file "identityTrustAnchorsPEM=$work/issuer.crt" \
        --set-file "identity.issuer.tls.crtPEM=$work/issuer.crt,identity.issuer.tls.keyPEM=$work/issuer.key"
}

# join_mesh NAMESPACE
join_mesh() {
    kubectl annotate --overwrite namespace "$1" linkerd.io/inject=enabled
}

# The proxy hides the address of a caller. A NetworkPolicy would block the tunnel before that shows.
check_without_the_value() {
    upgrade --set networkPolicy.enabled=false
    restart_controller

    start_pod refused "$APPROLE"
    await "value mesh" kubectl -n shop get events --field-selector=reason=CallRefused
    await '"the calls or reports of shop/refused' controller 0 check --output=json
    kubectl -n shop delete pod refused
}
