# shellcheck shell=bash disable=SC2016,SC2154
# Checks what docs/references.md says about variables, on a real kubelet. kind/readme sources this, and has installed the
# controller.

# Each must arrive byte for byte. variables.yaml has a variable of the same name.
declare -A VALUES=(
    [PASSWORD]=first
    [EMPTY]=''
    [LINES]=$'one\n\n  # two \nPASSWORD=three\n'
    [DOLLARS]='$(PASSWORD) $$ ${PASSWORD} `id`'
    [QUOTES]=$' "a" \\n \\\\ \\" #\t\\'
    [NON_LATIN]='пароль 密码 🔑'
    [RETURNS]=$'one\rtwo\r'
    # The longest that the init container accepts: a line of 64 KiB, and NAME=value of 128 KiB, each less one byte.
    [LONG]=$(printf '%065528d' 0)
    [LARGE]=$(printf '%065500d\n%065500d\n%063d' 0 0 0)
)

# inside CONTAINER SCRIPT
inside() {
    kubectl -n shop exec values -c "$1" -- sh -c "$2"
}

# has_variable CONTAINER NAME VALUE
has_variable() {
    # The period keeps a final line break.
    [[ $(inside "$1" "printf %s. \"\${$2-unset}\"") == "$3." ]] || give_up "the variable $2 of the container $1 differs from its secret"
}

start_pods() {
    local name pairs=()
    for name in "${!VALUES[@]}"; do pairs+=("$name=${VALUES[$name]}"); done
    add_application shop values
    vault kv put secret/shop/values "${pairs[@]}" OTHER=other CRLF=$'one\r\ntwo'
    vault kv put secret/shop/values/files key=value
    kubectl apply -f "$KIND_DIR/variables.yaml"
    kubectl -n shop run crlf --labels=pod.boostport.com/vault-approle=shop.values --image=busybox:1.37 --restart=Never \
        --env=CRLF=vault:secret/shop/values#CRLF
}

check_variables() {
    local name
    start_pods >>"$log" 2>&1
    await true kubectl -n shop get pod values -o jsonpath='{.status.containerStatuses[1].ready}'
    for name in "${!VALUES[@]}"; do has_variable app "$name" "${VALUES[$name]}"; done
    has_variable app URL postgres://app:first@db
    has_variable app ABSENT unset
    has_variable app TEXT '<>'
    [[ $(inside app 'cat /vault/secrets/password /vault/secrets/directory/key') == firstvalue ]] ||
        give_up "another user than the init container's cannot read the files"

    # Not even root in the other container finds these variables, or the token.
    has_variable other PASSWORD other
    has_variable other QUOTES unset
    [[ $(inside other 'find / -path /proc -prune -o -path /sys -prune -o \( -name "*.env" -o -name vault-token \) -print') == '' ]] ||
        give_up "a container can read the files of variables, or the token"

    vault kv patch secret/shop/values PASSWORD=second >>"$log"
    await second inside app 'cat /vault/secrets/password'
    has_variable app PASSWORD first
    # The container may exit before kubectl has the answer.
    inside app 'kill 1' >>"$log" 2>&1 || true
    await postgres://app:second@db inside app 'echo "$URL"'

    # The kubelet would drop the carriage return, so the init container refuses the value.
    await "cannot put into a variable" kubectl -n shop describe pod crlf
}
