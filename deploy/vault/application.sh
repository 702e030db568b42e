# shellcheck shell=sh disable=SC2154,SC2034
# Shared by the scripts for applications, which source common.sh first.

read_installation
configmap=${ROLE_ID_CONFIGMAP:-kubernetes-vault-role-ids}
check_name ROLE_ID_CONFIGMAP "$configmap"
needs_kubectl

# name_application NAMESPACE NAME
name_application() {
  # Without dots and capitals, no two applications have the same AppRole: Vault ignores the letter case of its name.
  check_name NAMESPACE "$1"
  check_name NAME "$2"
  approle=$1.$2
  role_path=auth/$installation/role/$approle
  # All installations in a Vault share the names of policies.
  policy_name=$approle
  [ "$installation" = kubernetes-vault ] || policy_name=${installation}_$approle
}

# Prints the AppRole mount of each controller in the cluster. Prints nothing without the permission to see them.
controller_mounts() {
  kubectl get configmap --all-namespaces --field-selector "metadata.name=$service" \
    -o 'jsonpath={range .items[*]}{.data.kubernetes-vault\.yml}{"\n---\n"}{end}' 2> /dev/null |
    tr -d "\"'\r" | awk '
      /^---$/ { if (is_config) print (mount == "" ? "approle" : mount); is_config = 0; mount = ""; next }
      /^ *#/ { next }
      /^vault:/ { is_config = 1 }
      match(tolower($0), /approlemount: */) { mount = substr($0, RSTART + RLENGTH); sub(/\/*([ ,}].*)?$/, "", mount) }'
}

# Stops unless $installation is an AppRole mount that this cluster uses. Sets $unchecked if it cannot tell.
check_installation() {
  used=$(controller_mounts)
  unchecked=
  case $used in
    '' | *'$'*) unchecked="No controller named $service was found that uses auth/$installation." ;;
    *)
      echo "$used" | grep -qxF "$installation" || {
        used=$(echo "$used" | head -n 1)
        stop "the controller of this cluster uses the AppRole mount $used/, and not $installation/. Set \
INSTALLATION=$used and the KV_MOUNT of this cluster, or choose another cluster in your kubeconfig."
      }
      ;;
  esac
  found=$(mount_of auth "$installation")
  case $found in
    *'"type": "approle"'*) ;;
    *) stop "Vault has no AppRole mount $installation/. Create it: ${variables}sh $here/install.sh --apply" ;;
  esac
  case $found in
    *"\"description\": \"$description\""*) ;;
    *) unchecked="install.sh did not create auth/$installation, so the controller's policy and bindings may not allow \
the AppRole. See docs/other-installations.md, \"Add an AppRole by hand\"." ;;
  esac
}

# has_namespace NAME
has_namespace() {
  found=$(run kubectl get namespace "$1" --ignore-not-found -o name) || exit
  [ -n "$found" ]
}

# publish_role_id NAMESPACE: writes the role_id of $approle into the ConfigMap. Sets $gone to the cause if something was
# deleted meanwhile.
publish_role_id() {
  gone=
  if [ -n "$dry_run" ]; then
    echo "Would write its role_id into the ConfigMap $1/$configmap, as $approle" >&2
    return
  fi
  # Vault generates a random role_id, but an existing AppRole may have another one.
  role_id=$(run "$vault" read -field=role_id "$role_path/role-id")
  if [ -z "$role_id" ]; then
    gone="its AppRole was deleted"
    return
  fi
  case $role_id in "$approle" | "${approle#*.}" | *[!A-Za-z0-9_.-]*)
    stop "the role_id of $approle is its name, or has unusual characters. Set a random one, and run this again: \
$vault write $role_path/role-id role_id=\$(uuidgen)"
  esac
  # The API server merges one key atomically, so other keys stay, also if another run writes at the same time.
  if_present run kubectl -n "$1" create configmap "$configmap"
  if [ -n "$is_gone" ]; then
    gone="its namespace was deleted"
    return
  fi
  if_present run kubectl -n "$1" patch configmap "$configmap" --type=merge \
    -p "{\"data\": {\"$approle\": \"$role_id\"}}"
  [ -z "$is_gone" ] || gone="the ConfigMap $1/$configmap was deleted"
}
