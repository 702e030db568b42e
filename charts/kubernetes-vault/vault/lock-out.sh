#!/bin/sh
# Takes the access to Vault away from an application, a service account or an AppRole. The access stops first, and the slow
# search for tokens follows. You can run it again.
set -eu

usage() {
  cat <<EOF
usage: sh $0 [--apply] NAMESPACE NAME
       sh $0 [--apply] --account [--mount PATH] NAMESPACE NAME
       sh $0 [--apply] --approle [--mount PATH] ROLE

Stops new logins, takes the permissions from the existing tokens, and revokes these tokens with their leases.

The first form deletes the AppRole and the policy of an application of add-application.sh. The other two disable the entity in
Vault, and print the command that enables it again.

  --apply        change Vault. Without it, the script only prints what it would change
  --account      lock out a service account, with all its roles, even if it has never logged in
  --approle      lock out any other AppRole, and destroy its secret_ids
  --mount PATH   the auth method, if it is not that of the installation
  --force        go on although the cluster, Vault and the installation do not seem to belong together, or the
                 cluster does not answer

  VAULT_ADDR     Vault's address
  VAULT_TOKEN    a token with the rules of administrator-policy.sh
  INSTALLATION   default: the installation of kubectl's cluster

For OpenBao, set BAO_ADDR and BAO_TOKEN. The script then uses the bao command.
EOF
}

usage_error() {
  echo "$(basename "$0"): $1" >&2 && usage >&2 && exit 2
}

apply=
kind=application
mount=
is_forced=
# Moves the names to the end of the arguments, and removes all others.
left=$#
while [ "$left" != 0 ]; do
  case $1 in
    --apply) apply=yes ;;
    --account | --approle)
      [ "$kind" = application ] || usage_error "it takes only one of --account and --approle"
      kind=${1#--}
      ;;
    --mount)
      [ "$left" != 1 ] && [ -n "$2" ] || usage_error "--mount needs a path"
      mount=${2%/} && shift && left=$((left - 1))
      ;;
    --force) is_forced=yes ;;
    -h | --help) usage && exit ;;
    -*) usage_error "unknown option $1" ;;
    *) set -- "$@" "$1" ;;
  esac
  shift && left=$((left - 1))
done
case $kind:$#:$mount in
  approle:1:* | account:2:* | application:2:) ;;
  application:2:*) usage_error "--mount needs --account or --approle" ;;
  approle:*) usage_error "--approle needs one argument, ROLE" ;;
  *) usage_error "it needs two arguments, NAMESPACE and NAME" ;;
esac

here=$(dirname "$0")
. "$here/common.sh"
. "$here/application.sh"
. "$here/entity.sh"
[ -n "$apply" ] || dry_run=yes
force=$is_forced
needs_evidence=yes

# use_mount SUFFIX: sets $mount to that of the installation, unless the user has named another one.
use_mount() {
  if [ -z "$mount" ]; then
    use_installation
    mount=$installation$1
  else
    check_path --mount "$mount"
    read_cluster
    read_installations
    installation=${mount%-jwt}
    controllers=$(controllers_named "${SERVICE:-kubernetes-vault}")
    [ -n "$(auth_mount "$mount")" ] || stop "Vault has no auth method at $mount/. \`$vault auth list\` shows the paths."
    check_keys_and_role_ids "$mount" "$(cluster_of "$installation")"
  fi

  found=$(auth_mount "$mount")
  mount_type=$(field_of "$found" type)
  mount_accessor=$(field_of "$found" accessor)
  show_installation "auth method $mount/"
}

lock_out_application() {
  name_application "$1" "$2"
  use_installation
  show_installation

  plan_approle_deletion
  plan_revocation is_application_token
  plan remove_role_id
  run_plan

  if [ -z "$had_approle" ] && [ "$revoked" = 0 ]; then
    warn "auth/$installation has no AppRole $approle, and no token of it. Check the name, or pass --approle or --account."
    exit 0
  fi
  if "$vault" read "auth/$jwt/role/applications" > /dev/null 2>&1; then
    warn "the service account $1/$2 can read the same secrets with the role applications. To stop that, pass --account."
  fi
  advice="To let it in again, run add-application.sh with all its paths, and replace its pods."
}

# A role_id without its AppRole gives no access, so a cluster that is down does not fail the lock-out.
remove_role_id() {
  has_line "$(published_role_ids "$app_namespace" | cut -d ' ' -f 1)" "$approle" || return 0

  (change kubectl -n "$app_namespace" patch configmap "$configmap" --type=merge -p "{\"data\": {\"$approle\": null}}") ||
    warn "its role_id stays in the ConfigMap $app_namespace/$configmap."
}

lock_out_account() {
  check_name NAMESPACE "$1"
  check_account NAME "$2"
  app_namespace=$1
  app=$2
  is_uid_known=yes
  use_mount -jwt

  case $mount_type in
    jwt | oidc) plan_disabled_entity "system:serviceaccount:$1:$2" ;;
    kubernetes)
      # Each role chooses one of these two names.
      plan_disabled_entity "$1/$2"
      uid=$(try_kubectl -n "$1" get serviceaccount "$2" --ignore-not-found -o 'jsonpath={.metadata.uid}') || is_uid_known=
      [ -z "$uid" ] || plan_disabled_entity "$uid"
      ;;
    *) stop "auth/$mount is neither JWT auth nor Kubernetes auth. Check --mount." ;;
  esac

  plan_revocation is_account_token
  run_plan

  [ -n "$is_uid_known" ] || stop "the cluster does not show the account's UID, so it may still log in. \
${apply:+Revoked tokens: $revoked. }Run this again when the cluster answers, with the permission to get the service account."
  advice="It stays locked out until you run:$(enabling_commands)"
}

# is_account_token TOKEN
is_account_token() {
  is_entity_token "$1" "$mount" && return

  # The entity of a deleted account has a UID that is no longer known.
  is_login "$1" "$mount" service_account_namespace "$app_namespace" && is_login "$1" "$mount" service_account_name "$app"
}

lock_out_approle() {
  check_path ROLE "$1"
  approle=$(echo "$1" | tr '[:upper:]' '[:lower:]')
  use_mount ''
  [ "$mount_type" = approle ] || stop "auth/$mount is not AppRole auth. Check --mount."

  role_path=auth/$mount/role/$approle
  role_id=$(run "$vault" read -field=role_id "$role_path/role-id")
  if [ -n "$role_id" ]; then
    plan_disabled_entity "$role_id"
    run "$vault" list "$role_path/secret-id" > /dev/null
    needs update "$role_path/secret-id-accessor/destroy"
    plan destroy_secret_ids
  fi
  plan_revocation is_approle_token
  run_plan

  if [ -z "$role_id" ] && [ "$revoked" = 0 ]; then
    warn "auth/$mount has no AppRole $approle, and no token of it. Check the name, and --mount."
    exit 0
  fi
  advice=
  [ -z "$role_id" ] || advice="It stays locked out until you run:$(enabling_commands)"
}

destroy_secret_ids() {
  accessors=$(run "$vault" list "$role_path/secret-id")
  for accessor in $(echo "$accessors" | sed 1,2d); do
    change "$vault" write "$role_path/secret-id-accessor/destroy" secret_id_accessor="$accessor" > /dev/null
  done
}

# is_approle_token TOKEN
is_approle_token() {
  is_login "$1" "$mount" role_name "$approle"
}

"lock_out_$kind" "$@"

if [ -z "$apply" ]; then
  printf '\nNothing was changed. To lock it out, run this again with --apply.\n'
  exit 0
fi
cat <<EOF

It is locked out. Revoked tokens: $revoked. It still knows the static secrets that it has read, so change them.
$advice
EOF
