# shellcheck shell=bash disable=SC2154
# Makes an image of this machine's PostgreSQL and nginx, and loads it into our cluster.

SERVERS_IMAGE=localhost/kubernetes-vault/debian-servers:test
NGINX=/usr/sbin/nginx
POSTGRES=$(compgen -G "/usr/lib/postgresql/*/bin/initdb" | sed -n '$s#/bin/initdb##p') || true

has_servers() {
    [[ -n $POSTGRES && -x $NGINX ]]
}

# load_servers [PROGRAM...]: the image also gets these programs.
# shellcheck disable=SC2120 # Only kind/mesh adds any.
load_servers() {
    local root=$work/servers program
    for program in "$POSTGRES"/bin/{initdb,pg_isready,postgres,psql} "$POSTGRES"/lib/{dict_snowball,plpgsql}.so \
        "$NGINX" /bin/{cat,setpriv,sh,sleep} "$@"; do
        install -D "$program" "$root$program"
        copy_libraries "$program" "$root"
    done
    mkdir -p "$root"/{etc,run,var/lib/nginx}
    cp --parents --recursive --dereference "/usr/share/postgresql/${POSTGRES##*/}" /usr/share/zoneinfo/UTC "$root"
    printf '%s\n' root:x:0:0::/:/bin/sh postgres:x:1001:1001::/:/bin/sh >"$root/etc/passwd"
    echo root:x:0: >"$root/etc/group"
    mkdir -m 1777 "$root/tmp"
    # As in the official image, a client from another pod needs a password.
    cat >"$root/start-postgres" <<'EOF'
echo "$POSTGRES_PASSWORD" >/tmp/password
initdb --no-sync --no-locale --encoding=UTF8 --username=postgres --pwfile=/tmp/password /tmp/data
echo 'host all all all scram-sha-256' >>/tmp/data/pg_hba.conf
exec postgres -D /tmp/data --listen_addresses='*' --unix_socket_directories= --fsync=off
EOF
    chmod -R a+rX "$root"
    tar -C "$root" --owner=0 --group=0 -cf - . | docker import --change "ENV PATH=$POSTGRES/bin:/usr/sbin:/bin" \
        --change 'CMD ["setpriv", "--reuid=1001", "sh", "-eu", "/start-postgres"]' - "$SERVERS_IMAGE"
    docker save --output "$work/servers.tar" "$SERVERS_IMAGE"
    docker image rm "$SERVERS_IMAGE"
    "$KIND_DIR/load" "$work/servers.tar"
}
