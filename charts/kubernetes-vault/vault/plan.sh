# shellcheck shell=sh disable=SC2154,SC2034
# A script first reads and checks everything, and plans its changes. run_plan then checks the token's permissions for all
# of them, so that a missing rule leaves nothing half done.

# Shell commands, one for each step.
planned=
# Lines with a capability and a path, such as "update sys/policies/acl/a".
needed=

# plan COMMAND...: adds a step. The command must make its changes with `change`, so that a dry run only prints them.
plan() {
  planned="$planned$(quoted "$@")
"
}

# needs CAPABILITY PATH
needs() {
  needed="$needed$1 $2
"
}

# quietly COMMAND...
quietly() {
  "$@" > /dev/null
}

# with_input TEXT COMMAND...
with_input() {
  input=$1
  shift
  printf '%s\n' "$input" | "$@"
}

# missing_rules LINES: prints a rule for each capability and path that the token lacks. Returns 1 if Vault does not tell.
missing_rules() {
  lines=$1

  # The script has just read sys/auth or sys/mounts. If Vault denies both here, its response is not about these paths.
  set -- paths=sys/auth paths=sys/mounts
  for path in $(echo "$lines" | cut -d ' ' -f 2 | sort -u); do
    set -- "$@" "paths=$path"
  done
  allowed=$("$vault" write sys/capabilities-self "$@" 2> /dev/null) || return 1
  echo "$allowed" | grep -qE '^sys/(auth|mounts) .*(read|root)' || return 1

  printf '%s\n---\n%s\n' "$allowed" "$lines" | tr -d '[]' | awk '
    $0 == "---" { is_needed = 1; next }
    !is_needed { for (i = 2; i <= NF; i++) has[$1, $i] = 1; next }
    NF && !has[$2, "root"] && !has[$2, $1] {
      has[$2, $1] = 1
      if ($2 in lacks) lacks[$2] = lacks[$2] ", "; else paths[++count] = $2
      lacks[$2] = lacks[$2] "\"" $1 "\""
    }
    END { for (i = 1; i <= count; i++) print "  path \"" paths[i] "\" { capabilities = [" lacks[paths[i]] "] }" }'
}

check_permissions() {
  [ -n "$needed" ] || return 0

  if ! missing=$(missing_rules "$needed"); then
    cause="Vault does not say what this token may do, for which it needs \"update\" on sys/capabilities-self"
    if [ -n "$needs_evidence" ] && [ -z "$dry_run$force" ]; then
      stop "$cause. Nothing was changed. Add that rule, or pass --force."
    fi
    warn "$cause. A missing rule can stop this script halfway. In that case, run it again with a token that has the rule."
    return
  fi
  [ -n "$missing" ] || return 0

  # A token that only reads is enough for a dry run.
  if [ -n "$dry_run" ]; then
    printf '\nWith --apply, this token also needs these rules:\n\n%s\n' "$missing"
    return
  fi
  stop "the token lacks these rules, so nothing was changed. \`sh $here/administrator-policy.sh\` prints all rules.

$missing"
}

# needs_in_cluster VERB RESOURCE [OPTION...]: only a clear "no" counts, because a proxy may not pass the question on.
needs_in_cluster() {
  case $(ask_cluster auth can-i "$@") in
    no | 'no '*) ;;
    *) return 0 ;;
  esac

  if [ -n "$dry_run" ]; then
    echo "With --apply, you also need this permission in the cluster: $*"
    return
  fi
  stop "you lack this permission in the cluster, so nothing was changed: $*"
}

run_plan() {
  check_permissions

  steps=$planned
  planned=
  needed=
  eval "$steps"
}

# plan_auth_mount PATH TYPE [OPTION...]
plan_auth_mount() {
  path=$1
  type=$2
  shift 2

  needs update "sys/auth/$path"
  needs sudo "sys/auth/$path"
  plan change "$vault" auth enable -path="$path" "$@" "$type"
}

# plan_deletion PATH
plan_deletion() {
  needs delete "$1"
  plan change "$vault" delete "$1"
}

# plan_kubectl_deletion ARGUMENT...: the API server first tries it, with the user's permissions and its admission policies.
plan_kubectl_deletion() {
  run kubectl delete --ignore-not-found --dry-run=server "$@" > /dev/null
  plan change kubectl delete --ignore-not-found "$@"
}

# plan_policy_deletion NAME
plan_policy_deletion() {
  needs delete "sys/policies/acl/$1"
  plan change "$vault" policy delete "$1"
}

# read_policy NAME
read_policy() {
  run "$vault" read -field=policy "sys/policies/acl/$1"
}

# has_policy ROLE NAME: ROLE is the output of `vault read`.
has_policy() {
  echo "$1" | sed -n 's/^token_policies *\[\(.*\)\]$/\1/p' | tr ' ' '\n' | grep -qxF -e "$2"
}

# rules_of POLICY: prints a policy without its comments, which differ between releases.
rules_of() {
  printf '%s\n' "$1" | sed '/^ *#/d; /^ *$/d'
}

# Set if an existing policy or role differs in who may log in, or in what a token may do.
permissions_differ=

# lacks_policy NAME POLICY COMMAND: whether the policy must be added. An existing one may belong to another application, so
# it is not changed. COMMAND would replace it.
lacks_policy() {
  policy=$(read_policy "$1") || exit
  [ -n "$policy" ] || return 0

  if [ "$(rules_of "$policy" | tr -d ' ')" != "$(rules_of "$2" | tr -d ' ')" ]; then
    left_alone "the policy $1, which has other rules" "$3"
    permissions_differ=yes
  fi
  return 1
}

# plan_policy_write NAME POLICY
plan_policy_write() {
  needs update "sys/policies/acl/$1"
  plan with_input "$2" change "$vault" policy write "$1" -
}

# plan_policy NAME POLICY COMMAND: adds a policy, as lacks_policy explains.
plan_policy() {
  if lacks_policy "$@"; then
    plan_policy_write "$1" "$2"
  fi
}

# plan_policy_file NAME: adds the policy in NAME.hcl.
plan_policy_file() {
  content=$(cat "$here/$1.hcl")
  plan_policy "$1" "$content" "$vault policy write $1 $here/$1.hcl"
}

# plan_role PATH KEY=VALUE...: adds a role. An existing one is not changed.
plan_role() {
  role=$(run "$vault" read "$1")
  if [ -n "$role" ]; then
    compare_role "$role" "$@"
    return
  fi

  # PKI asks for "update" even for a new role, and prints all its settings.
  case $1 in
    auth/*) needs create "$1" && plan change "$vault" write "$@" ;;
    *) needs update "$1" && plan quietly change "$vault" write "$@" ;;
  esac
}

# compare_role ROLE PATH KEY=VALUE...: says what a role lacks, from the output of `vault read`.
compare_role() {
  # Vault prints "key   [a b]" for key=a,b.
  role=$(echo "$1" | sed 's/  */=/; s/[][]//g; y/ /,/')
  shift
  write="$vault write $(quoted "$@")"
  path=$1
  shift

  missing=
  for setting; do
    ! echo "$role" | grep -qxF "$setting" || continue
    case $setting in
      # Vault prints a map as "map[a:b c:d]".
      claim_mappings=* | bound_claims=*)
        entry=$(echo "${setting#*=}" | tr '=' :)
        echo "$role" | sed -n "s/^${setting%%=*}=map//p" | tr , '\n' | grep -qxF "$entry" ||
          { missing=$setting && permissions_differ=yes && break; }
        ;;
      *ttl=* | *period=* | *num_uses=*) missing=${missing:-$setting} ;;
      *) missing=$setting && permissions_differ=yes && break ;;
    esac
  done
  [ -z "$missing" ] || left_alone "$path, which exists without $missing" "${role_remedy:-$write}"
}

# stop_if_permissions_differ WHAT
stop_if_permissions_differ() {
  [ -z "$permissions_differ" ] ||
    stop "$1 is not ready: what was not changed decides who may log in, or what a token may do. Check the variables \
of this script. If they are right, run the commands above, and then this script again."
}

# has_ca MOUNT: any other error than a missing CA stops the script, because a second root would break the first one's clients.
has_ca() {
  certificate=$(run "$vault" read -field=certificate "$1/cert/ca") || exit
  echo "$certificate" | grep -q CERTIFICATE
}

# plan_pki_mount PATH DESCRIPTION
plan_pki_mount() {
  needs update "sys/mounts/$1"
  plan change "$vault" secrets enable -path="$1" -description="$2" -max-lease-ttl=87600h pki
}

# plan_ca MOUNT: it is valid for ten years, and its key never leaves Vault.
plan_ca() {
  needs update "$1/root/generate/internal"
  plan quietly change "$vault" write "$1/root/generate/internal" common_name=kubernetes-vault ttl=87600h
}

# plan_pki_roles MOUNT SERVICE: one role per purpose, so that a certificate for one purpose cannot be used for another.
plan_pki_roles() {
  # The metrics endpoint: the Service's name and the pods' names.
  #  client_flag=false  it is for a server only, so it opens no other metrics endpoint
  #  max_ttl=24h        the controller renews it by itself, at half of its life
  plan_role "$1/roles/kubernetes-vault-metrics" \
    allow_bare_domains=true allow_glob_domains=true allow_localhost=false \
    allowed_domains="$2,$2-*" client_flag=false max_ttl=24h

  # Replicas: only their peer URI, and no other name.
  #  max_ttl=72h  how long Vault may be sealed before replicas lose each other; they renew it at half of its life
  plan_role "$1/roles/kubernetes-vault-peer" \
    require_cn=false allow_ip_sans=false allow_localhost=false max_ttl=72h \
    allowed_uri_sans="kubernetes-vault://$namespace/$2/peer"

  # Prometheus: only clients with such a certificate may read metrics.
  #  server_flag=false  it is for a client only
  #  max_ttl=2160h      90 days: it goes into a Secret, and you renew it (docs/monitoring.md)
  plan_role "$1/roles/prometheus" \
    allow_bare_domains=true allowed_domains=prometheus server_flag=false max_ttl=2160h
}
