#!/bin/sh
# Removes what install.sh has created, and what `helm uninstall` leaves in the cluster. You can run it again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] [--force]

Run it after \`helm uninstall\`. In Vault, it deletes the installation's auth methods, its CA and its policies. That REVOKES THE
TOKENS AND LEASES OF ALL APPLICATIONS. The secrets, and the policies of applications and teams, stay. In the cluster, it deletes the
validating policies, the role_ids, the copies of the CA, and the namespace kubernetes-vault unless something else runs there.

  --apply        change Vault and the cluster. Without it, the script only prints what it would change
  --force        go on although the cluster, Vault and the installation do not seem to belong together

  VAULT_ADDR     Vault's address
  VAULT_TOKEN    a token with the rules of administrator-policy.sh
  INSTALLATION   default: the installation of kubectl's cluster
  NAMESPACE      the controller's namespace, if Vault no longer knows it; default: kubernetes-vault
  SERVICE        the chart's fullnameOverride, if Vault no longer knows it; default: kubernetes-vault
  ROLE_ID_CONFIGMAP
                 the chart's injection.roleIdConfigMap; default: kubernetes-vault-role-ids

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

apply=
is_forced=
for option; do
  case $option in
    --apply) apply=yes ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    *) echo "$(basename "$0"): unknown option $option" >&2 && usage >&2 && exit 2 ;;
  esac
done

here=$(dirname "$0")
. "$here/common.sh"
. "$here/installation.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
needs_evidence=yes

# For the pods and volumes in the controller's namespace.
DELETION_TIMEOUT=5m

check_variables
needs_kubectl

# existing OBJECT...: prints the names of those that exist. An older cluster lacks some kinds.
existing() {
  kinds=$(run kubectl api-resources --api-group=admissionregistration.k8s.io -o name)
  for object; do
    has_line "$kinds" "${object%%/*}.admissionregistration.k8s.io" || continue
    run kubectl get "$object" --ignore-not-found -o name
  done
}

# Prints what still uses the installation, or has the release's names.
remaining_users() {
  run kubectl -n "$namespace" get "statefulset/$service" "deployment/$service" "deployment/$service-watcher" \
    --ignore-not-found -o name
  existing "mutatingadmissionpolicies/$namespace-$service-role-injection"
  [ -n "$is_in_vault" ] || return 0

  # A release may have another namespace than Vault knows, above all one without a controller.
  echo "$controllers" | awk -v mount="$installation" '$2 == mount { print "the controller in " $1 }'
  ask_cluster get mutatingadmissionpolicies -o 'jsonpath={range .items[*]}{.metadata.name} {.spec.variables}{"\n"}{end}' |
    grep -E "^[^ ]*-role-injection .*[^-a-z0-9/]${jwt}[^-a-z0-9/]" | cut -d ' ' -f 1
}

# A release that is still there would lose its login, and shows that this may be the wrong cluster. --force does not override that.
check_release_is_gone() {
  left=$(remaining_users)
  [ -n "$left" ] || return 0

  text="a release is still installed: $(in_one_line "$left"). First remove it with \`helm uninstall\`, or in Git."
  [ -n "$dry_run" ] || stop "$text Nothing was changed."
  warn "$text"
}

plan_validating_policies() {
  set --
  for name in validation role-validation; do
    set -- "$@" "validatingadmissionpolicybindings/$namespace-$service-$name" "validatingadmissionpolicies/$namespace-$service-$name"
  done

  objects=$(existing "$@")
  for object in $objects; do
    plan_kubectl_deletion "$object"
  done
}

plan_ca_copies() {
  selector=app.kubernetes.io/name=kubernetes-vault-ca,app.kubernetes.io/instance=$service
  copies=$(run kubectl get configmaps --all-namespaces --selector "$selector" -o name)
  [ -n "$copies" ] || return 0

  # Releases with one name in two namespaces give their copies the same labels.
  if echo "$controllers" | grep -v "^$namespace " | grep -q .; then
    left_alone "the ConfigMaps $service-ca, which another controller may use" "kubectl delete configmaps -A -l $selector"
    return
  fi
  plan_kubectl_deletion configmaps --all-namespaces --selector "$selector"
}

# Another installation may have keys in the same ConfigMap.
plan_role_ids() {
  lines=$(run kubectl get configmaps --all-namespaces --field-selector "metadata.name=$configmap" \
    -o "go-template=$ROLE_IDS_TEMPLATE")

  for own_namespace in $(echo "$lines" | awk 'NF == 1'); do
    entries=$(echo "$lines" | awk -v name="$own_namespace" 'NF == 1 { is_inside = $1 == name; next } is_inside { print $1 "=" $2 }')
    own=
    has_others=

    for entry in $(echo "$entries" | grep -xE '[a-z0-9][-a-z0-9._]*=[-A-Za-z0-9_.]+'); do
      id=$(run "$vault" read -field=role_id "auth/$installation/role/${entry%%=*}/role-id")
      if [ "$id" = "${entry#*=}" ]; then
        own="${own:+$own, }\"${entry%%=*}\": null"
      else
        has_others=yes
      fi
    done

    if [ -z "$has_others" ]; then
      plan_kubectl_deletion -n "$own_namespace" "configmap/$configmap"
    elif [ -n "$own" ]; then
      needs_in_cluster patch "configmaps/$configmap" -n "$own_namespace"
      plan if_present change kubectl -n "$own_namespace" patch configmap "$configmap" --type=merge -p "{\"data\": {$own}}"
    fi
  done
}

plan_namespace() {
  has_namespace "$namespace" || return 0

  # A release without a controller has only Helm's Secret.
  others=$(run kubectl -n "$namespace" get deployments,statefulsets,daemonsets,cronjobs -o name)
  others=$others$(run kubectl -n "$namespace" get secrets --selector 'owner=helm,status!=uninstalled,status!=superseded' -o name)
  others=$others$(run kubectl -n "$namespace" get pods -o name \
    --selector "app.kubernetes.io/name notin ($service,$service-watcher,$service-test)")

  if [ "$namespace" = kubernetes-vault ] && [ -z "$others" ]; then
    plan_kubectl_deletion "namespace/$namespace" "--timeout=$DELETION_TIMEOUT"
  else
    left_alone "the namespace $namespace, which may have other things" "kubectl delete namespace $namespace"
  fi
}

# plan_unmount auth|secrets PATH MOUNT
plan_unmount() {
  case $3 in
    '') return ;;
    *"\"description\": \"$description\""*) ;;
    *) left_alone "$2/, which install.sh did not create" "$vault $1 disable $2" && return ;;
  esac

  if [ "$1" = auth ]; then
    needs delete "sys/auth/$2"
    needs sudo "sys/auth/$2"
  else
    needs delete "sys/mounts/$2"
  fi
  plan change "$vault" "$1" disable "$2"
}

# The JWT mount comes last, because its keys tell a second run that the rest belongs to this cluster.
plan_vault() {
  plan_unmount auth "$installation" "$(auth_mount "$installation")"

  found=$(mount_of secrets "$pki")
  plan_unmount secrets "$pki" "$found"

  # Others may have a policy with such a name, so only the role shows that it is ours.
  for pair in controller:kubernetes-vault watcher:kubernetes-vault-watcher applications:applications \
    scraper:kubernetes-vault-scraper; do
    name=$installation-${pair%:*}
    policy=$(read_policy "$name")
    [ -n "$policy" ] || continue

    role=$(run "$vault" read "auth/$jwt/role/${pair#*:}")
    if has_policy "$role" "$name"; then
      plan_policy_deletion "$name"
    else
      left_alone "the policy $name, which no role of this installation has" "$vault policy delete $name"
    fi
  done

  plan_unmount auth "$jwt" "$(auth_mount "$jwt")"
}

read_cluster
read_installations
find_installation "$installations"

is_in_vault=
if has_line "$installations" "$installation"; then
  is_in_vault=yes
  find_recorded_controller
  controllers=$(controllers_named "$service")
  check_keys_and_role_ids "$installation" "$(cluster_of "$installation")"
elif echo "$controllers" | grep "^$namespace " | grep -qv " $installation "; then
  echo "Nothing was changed: Vault has no installation $installation, and the release in $namespace uses another one."
  exit 0
fi

show_installation "with the controller $namespace/$service"
check_release_is_gone

plan_validating_policies
plan_ca_copies
[ -z "$is_in_vault" ] || plan_role_ids
plan_namespace

if [ -n "$is_in_vault" ]; then
  plan_vault
elif [ -n "$planned" ]; then
  cannot_tell "this Vault has no installation $installation, but the cluster has the rest of a release. Check VAULT_ADDR and \
INSTALLATION, unless that release has never used install.sh."
else
  echo "Nothing was changed: neither Vault nor the cluster has anything of $installation."
  exit 0
fi
run_plan

if [ -z "$apply" ]; then
  printf '\nNothing was changed. To uninstall, run this again with --apply.\n'
else
  printf '\nThe installation is removed. The secrets, and the policies of applications and teams, stay.\n'
fi
