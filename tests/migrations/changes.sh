# shellcheck shell=bash
# The time from a write in Vault to the application. Each change has its own copy of the Deployment `web`, with its own
# secret, so that the changes need not wait for each other.

COPIES=40
# Each copy gets one change at a random moment within this time.
SPREAD_MS=80000
# Afterwards, this many copies get three changes in a row.
ROW_COPIES=10
# Each of those follows the last one's arrival within the interval of the tools.
ROW_PAUSE_MS=10000
REPORT_PORT=9555

# copy NUMBER SOURCE: `$WORK/originals.json` with other names. The application reports the values of `env` or `files`.
copy() {
    jq --arg name "web-$1" --arg path "database/config-$1" --arg from "$2" --arg to "$(report_address)" '.items[] |
        (.spec.template.spec.serviceAccountName, .spec.vaultAuthRef | strings) |= "KEPT" + . |
        if .data then .stringData = (.data | map_values(@base64d)) else . end |
        del(.data, .status) | .metadata |= {name, labels: {copy: "true"}} |
        if .kind == "Deployment" then
            .spec.template.spec.containers[0].env += [{name: "REPORT_FROM", value: $from}, {name: "REPORT_TO", value: $to}]
        else . end |
        (.. | strings) |= (sub("^web$"; $name) | gsub("web-vault"; $name + "-vault") | gsub("database/config"; $path) | ltrimstr("KEPT"))
    ' "$WORK/originals.json"
}

# Pods reach this machine at Vault's address.
report_address() {
    local host=${VAULT_ADDR#*//}
    echo "${host%:*}:$REPORT_PORT"
}

# Prints each report with the time of its arrival.
receive_reports() {
    # shellcheck disable=SC2016 # This is Perl.
    exec perl -MIO::Socket::INET -MTime::HiRes=time -e '
        $| = 1;
        my $socket = IO::Socket::INET->new(LocalAddr => $ARGV[0], Proto => "udp") or die "cannot listen: $!";
        printf "%s %d\n", $value, time * 1000 while $socket->recv($value, 100);' "$(report_address)"
}

# write_secret NUMBER VALUE: with curl, because the start of `vault` would take the CPU from what is measured.
write_secret() {
    quietly curl --silent --show-error --fail --cacert "$VAULT_CACERT" --header "X-Vault-Token: $VAULT_TOKEN" \
        --data "{\"data\": {\"username\": \"a\", \"password\": \"$2\"}}" "$VAULT_ADDR/v1/internal/data/database/config-$1"
}

# change NUMBER PAUSE_MS STEP...: for each step, a random pause, a write, and the wait for its arrival.
change() {
    local step pause deadline
    for step in "${@:3}"; do
        pause=$((SRANDOM % $2))
        sleep "$((pause / 1000)).$(printf %03d $((pause % 1000)))"
        write_secret "$1" "changed-$1-$step"

        deadline=$((SECONDS + STEP_SECONDS))
        until grep -q "^changed-$1-$step " "$WORK/arrivals"; do
            ((SECONDS < deadline)) || give_up "web-$1 does not get its change $step"
            sleep 0.2
        done
    done
}

# change_all COUNT PAUSE_MS STEP...
change_all() {
    local number job jobs=()
    for number in $(seq "$1"); do
        change "$number" "${@:2}" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job"; done
}

# For each change: its step, the time from the write to the application, and that from the first read after the write.
# Vault's audit log has the times of both requests.
change_times() {
    tail -n "+$1" "$WORK/audit.json" | jq --null-input --raw-output --rawfile arrivals "$WORK/arrivals" '
        def ms: capture("(?<whole>.*)(?<part>\\.[0-9]+)Z") | ((.whole + "Z" | fromdate) + ("0" + .part | tonumber)) * 1000;
        ($arrivals | [scan("(\\S+) ([0-9]+)") | {key: .[0], value: (.[1] | tonumber)}] | reverse | from_entries) as $arrived |
        [inputs | select(.type == "response") | (.request.path | capture("^internal/.*config-(?<copy>[0-9]+)$")) +
            {at: (.time | ms), is_read: (.request.operation == "read")}] |
        group_by(.copy)[] | . as $all | map(select(.is_read | not)) | to_entries[] | .value as $write |
        $arrived["changed-\($write.copy)-\(.key)"] as $at |
        first($all[] | select(.is_read and .at > $write.at)).at as $noticed |
        "\(.key) \($at - $write.at | round) \($at - $noticed | round)"'
}

# Reads times, and prints their mean and their 95th percentile.
mean_and_p95() {
    sort -n | awk '{ values[NR] = $1; sum += $1 }
        END { printf "mean %d ms, 95th percentile %d ms, of %d", sum / NR, values[int(NR * 0.95 + 0.999)], NR }'
}

# measure_changes SOURCE OBJECT...: the objects are all that `web` needs for its secret, and the Deployment itself.
measure_changes() {
    local number receiver first_line
    kubectl get "${@:2}" -o json | jq '{items: (.items // [.])}' >"$WORK/originals.json"
    receive_reports >"$WORK/arrivals" &
    receiver=$!

    for number in $(seq "$COPIES"); do
        write_secret "$number" first
        copy "$number" "$1"
    done >"$WORK/copies.json"
    quietly kubectl create -f "$WORK/copies.json"
    quietly kubectl rollout status deployment -l copy --timeout="${STEP_SECONDS}s"

    first_line=$(($(wc -l <"$WORK/audit.json") + 1))
    change_all "$COPIES" "$SPREAD_MS" 0
    change_all "$ROW_COPIES" "$ROW_PAUSE_MS" 1 2 3
    change_times "$first_line" >"$WORK/times"

    row "a write in Vault to the application, one change" "$(awk '$1 == 0 { print $2 }' "$WORK/times" | mean_and_p95)"
    row "of that, from the tool's first read" "$(awk '$1 == 0 { print $3 }' "$WORK/times" | mean_and_p95)"
    row "the same for three changes in a row" "$(awk '$1 > 0 { print $2 }' "$WORK/times" | mean_and_p95)"
    row "of that, from the tool's first read" "$(awk '$1 > 0 { print $3 }' "$WORK/times" | mean_and_p95)"

    kill "$receiver"
    quietly kubectl rollout status deployment -l copy --timeout="${STEP_SECONDS}s"
    quietly kubectl delete -f "$WORK/copies.json" --wait=false
    await '<0>' sh -c 'echo "<$(kubectl get pods -o name | grep -c "^pod/web-[0-9]*-.*-")>"'
}
