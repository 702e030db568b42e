# Follows a line that sets `kubectl` to the real program. The testbed's nodes do not serve `kubectl logs` and
# `kubectl exec`, so this does both with the nodes' files. It passes all other commands on.
set -euo pipefail

arguments=("$@") namespace=() selection=() verb='' target='' container='' lines=+1 follow=() has_prefix=''

die() {
    echo "kubectl in the testbed: $*" >&2
    exit 1
}

while (($#)); do
    case $1 in
    -n | --namespace) namespace=(-n "$2") && shift ;;
    --namespace=*) namespace=("$1") ;;
    -c | --container) container=$2 && shift ;;
    --container=*) container=${1#*=} ;;
    -l | --selector) selection=(-l "$2") && shift ;;
    --selector=*) selection=("$1") ;;
    --tail=*) lines=${1#*=} ;;
    -f | --follow) follow=(--follow) ;;
    --prefix) has_prefix=1 ;;
    -i | -t | -it) ;;
    --)
        shift
        break
        ;;
    -*)
        [[ -n $verb ]] || exec "$kubectl" "${arguments[@]}"
        die "$verb does not support $1"
        ;;
    *)
        if [[ -n $verb ]]; then
            target=$1
        elif [[ $1 == logs || $1 == exec ]]; then
            verb=$1
        else
            exec "$kubectl" "${arguments[@]}"
        fi
        ;;
    esac
    shift
done

case $target in
'') ((${#selection[@]})) || die "$verb needs a pod" ;;
pod/* | pods/*) selection=(--field-selector "metadata.name=${target#*/}") ;;
*/*)
    labels='{{range $name, $value := or .spec.selector.matchLabels .spec.selector}},{{$name}}={{$value}}{{end}}'
    labels=$("$kubectl" "${namespace[@]}" get "$target" -o go-template="$labels")
    selection=(-l "${labels#,}")
    ;;
*) selection=(--field-selector "metadata.name=$target") ;;
esac
# Like kubectl, it prefers a pod that is not being deleted.
pods=$("$kubectl" "${namespace[@]}" get pods "${selection[@]}" \
    -o jsonpath='{range .items[*]}{.metadata.uid} {.metadata.name} {.spec.containers[0].name} {.metadata.deletionTimestamp}{"\n"}{end}' |
    sort --stable --key=4)
[[ -n $pods ]] || die "there is no such pod"

while read -r uid name first _; do
    # One directory for each start of the container.
    start=$(printf '%s\n' /run/testbed/*/nodes/*/kubelet/pods/"$uid/containers/${container:-$first}"/* | sort -V | tail -1)
    [[ -e $start/log ]] || die "the container ${container:-$first} has not started"
    if [[ $verb == exec ]]; then
        pid=$(<"$start/pid")
        mapfile -d '' -t environment <"/proc/$pid/environ"
        exec nsenter --target "$pid" --mount --net --uts --root --wd -- /usr/bin/env -i "${environment[@]}" "$@"
    fi
    if [[ -n $has_prefix ]]; then
        tail -n "$lines" "${follow[@]}" "$start/log" | sed --unbuffered "s|^|[pod/$name/${container:-$first}] |"
    else
        tail -n "$lines" "${follow[@]}" "$start/log"
    fi
    # Like kubectl: all pods of a selector, but one of a Deployment.
    [[ -z $target ]] || break
done <<<"$pods"
