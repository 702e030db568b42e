# shellcheck shell=bash disable=SC2154
# Checks the Secrets of docs/kubernetes-secrets.md with their real readers: a server, the kubelet's image pull, and
# `envFrom` while Vault is sealed. kind/readme sources this, and has loaded the image with nginx.

# containerd reaches a registry on loopback without TLS.
REGISTRY_ADDRESS=localhost:5000
REGISTRY_PASSWORD='a "quoted" pass+word'
TLS_PORT=18443

in_node() {
    docker exec "$(our_clusters)-control-plane" "$@"
}

# Once the kubelet has pulled an image with a login, it demands one under each name of that image. So this is a new one.
load_private_image() {
    install -D /bin/echo "$work/private/bin/echo"
    copy_libraries /bin/echo "$work/private"
    tar -C "$work/private" -cf - . | docker import --change 'ENV PATH=/bin' - "$1"
    docker save --output "$work/private.tar" "$1"
    docker image rm "$1"
    "$KIND_DIR/load" "$work/private.tar"
}

# Runs this machine's registry on the first node, with one image that needs a login.
start_registry() {
    local node image=$REGISTRY_ADDRESS/private:1
    node=$(our_clusters)-control-plane
    mkdir "$work/registry"
    cp "$(command -v docker-registry)" "$work/registry"
    # shellcheck disable=SC2016 # This is Perl, and the form of a bcrypt salt.
    perl -e 'print "robot:", crypt($ARGV[0], q($2y$05$abcdefghijklmnopqrstuu)), "\n"' "$REGISTRY_PASSWORD" >"$work/registry/users"
    printf '%s\n' 'version: 0.1' 'storage: {inmemory: {}}' "http: {addr: '$REGISTRY_ADDRESS'}" \
        'auth: {htpasswd: {realm: test, path: /registry/users}}' >"$work/registry/config.yml"

    load_private_image "$image"
    docker cp "$work/registry" "$node:/registry"
    in_node systemd-run --unit=registry /registry/docker-registry serve /registry/config.yml
    await "listening on" in_node journalctl --unit=registry
    in_node ctr --namespace k8s.io images push --local --plain-http --user "robot:$REGISTRY_PASSWORD" "$image"
}

install_writer() {
    kubectl create namespace written
    vault secrets enable pki
    vault write pki/root/generate/internal common_name=root key_type=ec
    vault write pki/roles/web allow_any_name=true key_type=ec ttl=90s
    vault kv put secret/written/secrets-writer/registry username=robot password="$REGISTRY_PASSWORD"
    vault kv put secret/written/secrets-writer/web PASSWORD=without-vault
    echo 'path "pki/issue/web" { capabilities = ["update"] }' | vault policy write issue -
    vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt token_policies=kubernetes-vault-applications,issue

    helm install secrets "$IMAGES_DIR/kubernetes-vault-secrets" -n written --wait --values "$KIND_DIR/secrets-values.yaml"
    kubectl -n written apply -f "$KIND_DIR/secrets.yaml"
    kubectl -n written wait pod/nginx --for=condition=Ready --timeout="${POD_SECONDS}s"
}

# Prints the serial number of the certificate that nginx presents, which must be valid.
served_serial() {
    openssl s_client -connect "127.0.0.1:$TLS_PORT" -CAfile "$work/root.crt" -verify_return_error </dev/null 2>>"$log" |
        openssl x509 -noout -serial
}

check_renewal() {
    local forwarder first
    vault read -field=certificate pki/cert/ca >"$work/root.crt"
    kubectl -n written port-forward pod/nginx "$TLS_PORT:8443" >>"$log" 2>&1 5>&- 6>&- 7>&- &
    forwarder=$!

    await serial= served_serial
    first=$(served_serial)
    await 2 kubectl -n written get secret web-tls --output='jsonpath={.metadata.annotations.kubernetes-vault/revision}'

    # The kubelet updates the volumes of a changed pod at once. By itself, it may take longer than this certificate lasts.
    kubectl -n written annotate pod nginx renewed=true >>"$log"
    has_other_serial() { [[ $(served_serial) =~ ^serial= && $(served_serial) != "$first" ]] && echo renewed; }
    await renewed has_other_serial
    kill "$forwarder"
}

check_pull() {
    local pod=(kubectl -n written run "--image=$REGISTRY_ADDRESS/private:1" --image-pull-policy=Always --restart=Never --command)
    local on_node
    on_node="\"nodeName\": \"$(our_clusters)-control-plane\""
    start_registry >>"$log" 2>&1

    "${pod[@]}" refused --overrides="{\"spec\": {$on_node}}" -- echo pulled >>"$log"
    await "no basic auth credentials" kubectl -n written describe pod refused
    "${pod[@]}" allowed --overrides="{\"spec\": {$on_node, \"imagePullSecrets\": [{\"name\": \"registry\"}]}}" -- echo pulled >>"$log"
    await "<pulled>" sh -c 'echo "<$(kubectl -n written logs allowed)>"'

    in_node systemctl stop registry
    in_node rm -r /registry
}

check_start_while_sealed() {
    { vault operator seal && kubectl -n written scale deployment/web --replicas=1; } >>"$log"
    await without-vault kubectl -n written logs deployment/web
    vault operator unseal "$(sed -n 's/^Unseal Key: //p' "$log.vault")" >>"$log"
}

# The installation must have the role `applications`.
check_secrets() {
    if ! has_servers || ! command -v docker-registry >/dev/null; then
        say "LEFT OUT: the readers of written Secrets, which need the Debian packages postgresql, nginx and docker-registry"
        return
    fi

    install_writer >>"$log" 2>&1
    check_renewal
    check_pull
    check_start_while_sealed
    { vault secrets disable pki && kubectl delete namespace written; } >>"$log" 2>&1
    say "written Secrets have served a renewed certificate, an image pull, and a start while Vault was sealed"
}
