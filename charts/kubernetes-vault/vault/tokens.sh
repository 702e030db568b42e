# shellcheck shell=sh disable=SC2154,SC2034
# Revokes tokens, and with them their leases. Vault cannot list the tokens of one role, so this looks up each token.

# About six seconds of lookups.
TOKENS_BETWEEN_PROGRESS=50

revoked=0

# is_login TOKEN MOUNT KEY VALUE: whether the JSON of a token is from a login at this mount, and has this value.
is_login() {
  case $1 in *"\"path\": \"auth/$2/login\""*) ;; *) return 1 ;; esac
  case $1 in *"\"$3\": \"$4\""*) ;; *) return 1 ;; esac
}

# for_each_token TEST ACTION: runs ACTION with the accessor of each token whose JSON the function TEST accepts.
for_each_token() {
  accessors=$(run "$vault" list auth/token/accessors)
  accessors=$(echo "$accessors" | sed 1,2d)
  total=$(echo "$accessors" | grep -c .) || true
  echo "Looking for its tokens among the $total in Vault." >&2

  searched=0
  for accessor in $accessors; do
    token=$(run "$vault" token lookup -format=json -accessor "$accessor")
    if "$1" "$token"; then
      "$2" "$accessor"
    fi

    searched=$((searched + 1))
    if [ $((searched % TOKENS_BETWEEN_PROGRESS)) = 0 ]; then
      echo "Looked at $searched of $total tokens, and found $revoked." >&2
    fi
  done
}

# revoke_token ACCESSOR
revoke_token() {
  change "$vault" token revoke -accessor "$1" > /dev/null
  revoked=$((revoked + 1))
}

needs_revocation() {
  needs update auth/token/revoke-accessor
}

# plan_revocation TEST: plan it after the steps that stop the access, because the search can take minutes.
plan_revocation() {
  run "$vault" list auth/token/accessors > /dev/null
  needs update auth/token/lookup-accessor

  # A token that may not revoke can still remove an application without tokens.
  if [ -n "$needs_evidence" ]; then
    needs_revocation
  elif [ -n "$(missing_rules 'update auth/token/revoke-accessor')" ]; then
    for_each_token "$1" needs_revocation
  fi

  plan for_each_token "$1" revoke_token
}
