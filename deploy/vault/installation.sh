# shellcheck shell=sh disable=SC2154,SC2034
# Finds the installation of kubectl's cluster, and checks that the cluster, Vault and the installation belong together.
#
# Only evidence stops a script: the cluster's keys, its controller's configuration, or its role_ids. Without any, a script
# warns and goes on, because pipelines rely on it. A script that sets $needs_evidence stops.

. "$here/record.sh"

DEFAULT_INSTALLATION=kubernetes-vault
# One that matches is enough, and each costs a request.
MAX_COMPARED_ROLE_IDS=5
# The number of policies in which an unrecorded KV store is looked up. Each costs a request.
MAX_SEARCHED_POLICIES=50

configmap=${ROLE_ID_CONFIGMAP:-kubernetes-vault-role-ids}

# Checks the variables before the first request, and adds them to those of printed commands.
check_variables() {
  check_name ROLE_ID_CONFIGMAP "$configmap"

  if [ -n "${SERVICE:-}" ]; then
    check_name SERVICE "$SERVICE"
    variables="${variables}SERVICE=$SERVICE "
  fi
  if [ -n "${INSTALLATION:-}" ]; then
    check_name INSTALLATION "$INSTALLATION"
    variables="${variables}INSTALLATION=$INSTALLATION "
  fi
  if [ -n "${KV_MOUNT:-}" ]; then
    check_path KV_MOUNT "${KV_MOUNT%/}"
    variables="${variables}KV_MOUNT=${KV_MOUNT%/} "
  fi
}

# mismatch TEXT: stops, unless the user has passed --force.
mismatch() {
  if [ -n "$force" ]; then
    warn "--force overrides this: $1"
    return
  fi
  stop "$1 Nothing was changed. The cluster is $cluster_name, and Vault is $VAULT_ADDR. To go on anyway, set INSTALLATION \
and pass --force."
}

# cannot_tell TEXT
cannot_tell() {
  if [ -n "$needs_evidence" ] && [ -z "$force" ]; then
    mismatch "$1"
  fi
  warn "$1"
}

# Sets $role_ids to some of the cluster's, starting with that of $approle in $app_namespace.
role_ids=
read_role_ids() {
  [ -z "$role_ids" ] || return 0

  [ -z "${app_namespace:-}" ] || role_ids=$(published_role_ids "$app_namespace")
  [ -n "$role_ids" ] || role_ids=$(published_role_ids)
  role_ids=$(echo "$role_ids" | awk -v first="${approle:-}" '
    $1 == first { print; next }
    NF { rest = rest $0 "\n" }
    END { printf "%s", rest }' | head -n "$MAX_COMPARED_ROLE_IDS")
}

# compare_role_ids MOUNT: prints same, other or unknown. Vault generates each role_id, so no two mounts share one.
compare_role_ids() {
  result=unknown
  for entry in $(echo "$role_ids" | tr ' ' =); do
    id=$("$vault" read -field=role_id "auth/$1/role/${entry%%=*}/role-id" 2> /dev/null) || continue
    if [ "$id" = "${entry#*=}" ]; then
      echo same
      return
    fi
    result=other
  done
  echo "$result"
}

# with_same_role_ids INSTALLATIONS
with_same_role_ids() {
  for name in $1; do
    [ "$(compare_role_ids "$name")" != same ] || echo "$name"
  done
}

# Sets $matching to the installations that trust this cluster's keys, and $possible to those that may.
compare_installations() {
  matching=
  possible=
  for name in $installations; do
    case $(cluster_of "$name") in
      same) matching=$(add_line "$matching" "$name") && possible=$(add_line "$possible" "$name") ;;
      unknown) possible=$(add_line "$possible" "$name") ;;
    esac
  done
}

# prefer INSTALLATIONS: keeps only these among the $candidates, if any is among them.
prefer() {
  kept=$(echo "$candidates" | grep -xF -e "${1:-/}") || return 0
  candidates=$kept
  has_hint=yes
}

# Sets $installation to the only one of the $candidates that the cluster points to, or else to the default.
choose_installation() {
  installation=$DEFAULT_INSTALLATION
  [ -n "$candidates" ] && [ "$candidates" != "$DEFAULT_INSTALLATION" ] || return 0

  compare_installations
  has_hint=
  [ -z "$matching" ] || prefer "$possible"
  has_hint=

  prefer "$(echo "$controllers" | cut -d ' ' -f 2)"
  if [ "$candidates" != "$matching" ] || ! is_one_line "$candidates"; then
    if [ -z "$has_hint" ] || ! is_one_line "$candidates"; then
      read_role_ids
      prefer "$(with_same_role_ids "$candidates")"
    fi
  fi
  prefer "$matching"

  if [ -n "$has_hint" ] && is_one_line "$candidates"; then
    installation=$candidates
  fi

  if [ -n "$matching" ] && ! is_one_line "$matching" && [ -z "${SERVICE:-}" ]; then
    cannot_tell "this cluster has several installations: $(in_one_line "$matching"). This run would use $installation. \
Set INSTALLATION to choose one."
  fi
}

# find_installation CANDIDATES: sets $installation, $jwt, $pki, $service and $controllers. Call read_cluster and
# read_installations first.
find_installation() {
  service=${SERVICE:-kubernetes-vault}
  controllers=$(controllers_named "$service")

  installation=${INSTALLATION:-}
  candidates=$1
  [ -n "$installation" ] || choose_installation
  if [ -n "$force" ] && [ -n "$needs_evidence" ] && [ -z "${INSTALLATION:-}" ] && [ -n "$installations" ]; then
    stop "--force needs INSTALLATION, because the default may belong to another cluster. This Vault has: \
$(in_one_line "$installations")."
  fi
  jwt=$installation-jwt
  pki=$installation-pki

  recorded_service=$(recorded "$installation" controller_service)
  if [ -z "${SERVICE:-}" ] && [ "${recorded_service:-$service}" != "$service" ]; then
    service=$recorded_service
    check_name "the recorded SERVICE" "$service"
    controllers=$(controllers_named "$service")
  fi
}

# Sets $namespace, $service and $account. Without a variable or an option, they stay as they are in Vault.
find_controller() {
  controller=
  ! has_line "$installations" "$installation" || controller=$(controller_of "$installation")
  account=${stated_account:-$service}
  [ -n "$controller" ] || return 0

  namespace=${NAMESPACE:-${controller%:*}}
  check_name "the controller's namespace in Vault" "$namespace"

  # Without a record, the account has the name of the Service, unless a user has changed the role.
  own_service=$(recorded "$installation" controller_service)
  if [ -z "$own_service" ]; then
    uri=$("$vault" read -field=allowed_uri_sans "$pki/roles/kubernetes-vault-peer" 2> /dev/null) || uri=
    own_service=$(echo "$uri" | sed -n "s|.*kubernetes-vault://$namespace/\([-a-z0-9]*\)/peer.*|\1|p")
    own_service=${own_service:-$(echo "${controller#*:}" | tr . -)}
  fi
  service=${SERVICE:-$own_service}
  check_name "the controller's name in Vault" "$service"

  account=$service
  [ "$service" != "$own_service" ] || account=${controller#*:}
  account=${stated_account:-$account}
  check_account "the controller's account in Vault" "$account"
}

# For the scripts that change the controller's namespace. A shell may have NAMESPACE for another use, or for another release.
find_recorded_controller() {
  find_controller
  [ -n "$controller" ] || return 0

  [ "$namespace" = "${controller%:*}" ] ||
    mismatch "NAMESPACE is $namespace, but the controller of $installation is in ${controller%:*}. Unset NAMESPACE."
  [ "$service" = "$own_service" ] ||
    mismatch "SERVICE is $service, but the controller of $installation is $own_service. Unset SERVICE."
}

# Prints the other installations in this Vault.
other_installations() {
  echo "$installations" | grep -vxF "$installation" || true
}

# Sets $unchecked if no controller is known to use the installation.
check_controller() {
  unchecked=
  used=$(echo "$controllers" | cut -d ' ' -f 2)

  case $used in
    '' | *'$'*)
      unchecked="No controller named $service was found that uses auth/$installation."
      return
      ;;
  esac

  if ! has_line "$used" "$installation"; then
    used=$(echo "$used" | head -n 1)
    mismatch "the controller of this cluster uses the AppRole mount $used/, and not $installation/. Set \
INSTALLATION=$used and the KV_MOUNT of this cluster, or choose another cluster in your kubeconfig."
  fi
}

# Whether a controller with this installation has the address of this Vault. With a static token, its Secret has that address.
controller_uses_this_vault() {
  line=$(echo "$controllers" | awk -v mount="$installation" '$2 == mount { print $1, $3; exit }')

  # The ConfigMap of the quick start has another name.
  if [ -z "$line" ] && [ "$installation" = approle ]; then
    line="$namespace \$VAULT_ADDR"
  fi

  used_addr=${line#* }
  if [ "$used_addr" = "\$VAULT_ADDR" ]; then
    used_addr=$(ask_cluster -n "${line% *}" get secret kubernetes-vault -o 'go-template={{.data.addr | base64decode}}')
  fi
  [ "${used_addr%/}" = "${addr%/}" ]
}

# After a move, two Vaults trust the same cluster. Each difference alone is usual: users have other addresses than pods, and
# a role_id can change.
check_vault_in_use() {
  echo "$controllers" | grep -q " $installation " || return 0
  ! controller_uses_this_vault || return 0

  read_role_ids
  [ "$(compare_role_ids "$installation")" != other ] ||
    mismatch "the role_ids in this cluster are not those of this Vault, and its controller uses ${used_addr:-another address}. \
Check VAULT_ADDR. If both addresses are the same Vault, set POD_VAULT_ADDR to the controller's."
}

# Two clusters may share their AppRoles, and a controller may have another login than that of install.sh. Both leave the keys
# of another cluster in Vault.
may_have_other_login() {
  if [ "$by_role_ids" != same ]; then
    [ "$by_role_ids" = unknown ] && [ -n "${only_adds:-}" ] && controller_uses_this_vault || return 1
  fi

  compare_installations
  [ -z "$matching" ]
}

# check_keys_and_role_ids MOUNT KEYS: KEYS is the result of cluster_of.
check_keys_and_role_ids() {
  if [ "$2" = same ]; then
    check_vault_in_use
    return
  fi

  read_role_ids
  by_role_ids=$(compare_role_ids "$1")
  remedy="Check VAULT_ADDR, INSTALLATION and the context of kubectl."

  case $2:$by_role_ids in
    unknown:same | other-by-record:same) ;;
    other*)
      if may_have_other_login; then
        cannot_tell "this cluster uses auth/$1, but that installation trusts the keys of another cluster."
      else
        mismatch "the installation $installation in this Vault trusts the keys of another cluster. $remedy This Vault has: \
$(in_one_line "$installations"). Only if this cluster was built again, give its own installation the new keys: \
INSTALLATION=NAME sh $here/install.sh --apply --replace-keys."
      fi
      ;;
    unknown:other)
      controller_uses_this_vault ||
        mismatch "the role_ids in this cluster are not those of auth/$1 in this Vault. $remedy Both can also differ \
because Vault was set up again."
      ;;
    *)
      owner=$(with_same_role_ids "$(other_installations)" | head -n 1)
      if [ -n "$owner" ]; then
        mismatch "the role_ids in this cluster belong to the installation $owner, and not to $1. $remedy"
      elif ! controller_uses_this_vault; then
        cannot_tell "nothing shows that auth/$1 in this Vault belongs to this cluster: neither the cluster's keys \
nor a role_id could be compared. $remedy"
      fi
      ;;
  esac
}

# Finds the installation, and stops unless it is an AppRole mount that may belong to this cluster.
use_installation() {
  read_cluster
  read_installations
  find_installation "$installations"
  check_controller

  found=$(auth_mount "$installation")
  case $found in
    *'"type": "approle"'*) ;;
    *) stop "Vault has no AppRole mount $installation/. Create it: ${variables}sh $here/install.sh --apply" ;;
  esac
  has_line "$installations" "$installation" ||
    unchecked="install.sh did not create auth/$installation, so the controller's policy and bindings may not allow \
the AppRole. See docs/other-installations.md, \"Add an AppRole by hand\"."

  check_keys_and_role_ids "$installation" "$(cluster_of "$installation")"
}

# policy_name_of NAME: all installations in a Vault share the names of policies.
policy_name_of() {
  if [ "$installation" = "$DEFAULT_INSTALLATION" ]; then
    echo "$1"
  else
    echo "${installation}_$1"
  fi
}

# Prints the KV store of an existing application: the default store if one of them uses that.
store_of_applications() {
  names=$("$vault" list "auth/$installation/role" 2> /dev/null | grep -xE '[a-z0-9-]+\.[a-z0-9-]+') || names=
  [ "$(echo "$names" | grep -c .)" -le "$MAX_SEARCHED_POLICIES" ] || return 0

  store=
  for name in $names; do
    rule=$("$vault" read -field=policy "sys/policies/acl/$(policy_name_of "$name")" 2> /dev/null | head -n 1)
    own=$(echo "$rule" | sed -n "s|^path \"\(.*\)/${name%.*}/${name#*.}\" {\$|\1|p")
    if [ "${own%/data}" = secret ]; then
      echo secret
      return
    fi
    store=${store:-${own%/data}}
  done

  rule=$("$vault" read -field=policy "sys/policies/acl/$installation-applications" 2> /dev/null | head -n 1)
  own=$(echo "$rule" | sed -n 's|^path "\(.*\)/data/{{.*|\1|p')
  [ "$own" != secret ] || store=secret
  echo "${store:-$own}"
}

# users_of_store PATH: prints the other installations whose record has this KV store.
users_of_store() {
  for name in $(other_installations); do
    [ "$(recorded "$name" kv_mount)" != "$1" ] || echo "$name"
  done
}

# Sets $kv. It is only the default if $is_kv_known is empty: call check_default_store before a policy names it.
find_kv_store() {
  recorded_kv=$(recorded "$installation" kv_mount)
  kv=${KV_MOUNT:-${recorded_kv:-secret}}
  kv=${kv%/}
  check_path "the recorded KV_MOUNT" "$kv"
  is_kv_known=${KV_MOUNT:-}$recorded_kv
  [ -n "$recorded_kv" ] && [ "$kv" != "$recorded_kv" ] || return 0

  owner=$(users_of_store "$kv" | head -n 1)
  if [ -n "$owner" ]; then
    mismatch "KV_MOUNT is $kv, which is the store of the installation $owner. That of $installation is $recorded_kv. \
Unset KV_MOUNT, unless both clusters should read the same secrets."
  else
    warn "KV_MOUNT is $kv, but Vault has recorded $recorded_kv as the store of $installation."
  fi
}

# The default store may be that of another cluster.
check_default_store() {
  [ -z "$is_kv_known" ] && has_line "$installations" "$installation" || return 0

  unknown="Vault has no record of the KV store of $installation"
  remedy="Set KV_MOUNT, or record it once: KV_MOUNT=STORE sh $here/install.sh --apply."
  others=$(other_installations)

  # No variable has named this installation, so the default store would be a guess.
  if [ -z "${INSTALLATION:-}" ] && [ "$installation" != "$DEFAULT_INSTALLATION" ]; then
    stop "$unknown. $remedy"
  fi

  if [ -n "$others" ]; then
    store=$(store_of_applications)
    if [ -n "$store" ] && [ "$store" != secret ]; then
      mismatch "$unknown, and its applications use $store/, not $kv/. $remedy"
      return
    fi
  fi

  stores=$(run "$vault" secrets list -format=json)
  if [ -z "$others" ] && [ "$(echo "$stores" | grep -c '"type": "kv"')" -le 1 ]; then
    return
  fi
  cannot_tell "$unknown, and $kv/ is only the default. $remedy"
}

# The other scripts trust the record, and no longer look at the applications.
warn_of_wrong_first_record() {
  [ -n "${KV_MOUNT:-}" ] && [ -z "$recorded_kv" ] || return 0

  used=$(store_of_applications)
  [ -n "$used" ] && [ "$used" != "$kv" ] || return 0
  warn "KV_MOUNT is $kv, but an application of $installation uses $used/. With --apply, this run records $kv/ as the store \
of new applications. If that is wrong, run this again with the correct KV_MOUNT."
}

# show_installation [TEXT]: prints what the script is about to change.
show_installation() {
  show_servers
  echo "Installation: $installation${1:+, $1}"
  echo
}
