# shellcheck shell=sh disable=SC2154
# The watcher's policy and role, for install.sh --watcher. The policy allows no path that returns a value.

# install.sh replaces a policy only while it has this line.
watcher_marker="# install.sh --watcher writes this policy again. Remove this line to keep your own rules."

# Prints the rule for each KV store of version 2 and each database. In version 1, subkeys/ would be the path of a secret,
# so no rule has a wildcard in place of the mount.
watcher_paths() {
  mounts=$(run "$vault" secrets list -format=json) || exit
  [ -z "$creates_kv_store" ] || echo "$kv/subkeys/*"

  printf '%s\n' "$mounts" | awk -F '"' '
    /^  "/ { mount = $0; sub(/^  "/, "", mount); sub(/": [{]$/, "", mount); type = ""; version = "" }
    /^    "type"/ { type = $4 }
    /^      "version"/ { version = $4 }
    /^  }/ {
      path = type == "database" ? "static-roles" : (type == "kv" || type == "generic") && version == "2" ? "subkeys" : ""
      if (path == "") next
      if (mount ~ /^[-A-Za-z0-9_.\/]+$/) print mount path "/*"
      else print "WARNING: the watcher gets no rule for the mount " mount ", whose name has a special character." > "/dev/stderr"
    }'
}

plan_watcher_role() {
  name=$installation-watcher
  paths=$(watcher_paths)
  content=$(
    echo "$watcher_marker"
    { echo auth/token/lookup-self && printf '%s\n' "$paths" | LC_ALL=C sort; } | awk 'NF { print "path \"" $0 "\" {\n  capabilities = [\"read\"]\n}" }'
  )

  existing=$(read_policy "$name")
  case $existing in
    "$content") ;;
    "$watcher_marker"*) plan_policy_write "$name" "$content" ;;
    *) plan_policy "$name" "$content" "$vault policy delete $name" ;;
  esac

  # It logs in again after half of the TTL.
  plan_role "auth/$jwt/role/kubernetes-vault-watcher" role_type=jwt user_claim=sub \
    bound_subject="system:serviceaccount:$namespace:$service-watcher" bound_audiences=kubernetes-vault-login \
    token_policies="$name" token_no_default_policy=true token_ttl=1h token_max_ttl=1h
}
