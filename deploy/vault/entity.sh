# shellcheck shell=sh disable=SC2154
# Disables entities, for lock-out.sh. Vault keeps an entity for each client that has logged in, and finds it by an alias: the
# client's name in one auth method. A disabled entity cannot log in, and all its tokens stop working at once.

# A line for the id of each disabled entity.
entities=

# read_entity ALIAS: prints its JSON, or nothing if that client has never logged in to $mount.
read_entity() {
  run "$vault" write -format=json identity/lookup/entity alias_mount_accessor="$mount_accessor" alias_name="$1"
}

# entity_id JSON: its aliases have ids too, which are indented more.
entity_id() {
  printf '%s\n' "$1" | awk -F '"' '/^    "id"/ { print $4 }'
}

# plan_disabled_entity ALIAS
plan_disabled_entity() {
  entity=$(read_entity "$1")
  id=$(entity_id "$entity")

  if [ -z "$id" ]; then
    needs update identity/entity
    needs update identity/entity-alias
    plan create_disabled_entity "$1"
    return
  fi

  if [ "$(echo "$entity" | grep -c '"mount_accessor"')" != 1 ] && ! echo "$entity" | grep -q '"disabled": true'; then
    stop "the entity $id also has aliases in other auth methods. Nothing was changed. To lock out their clients too, run \
\`$vault write identity/entity/id/$id disabled=true\`, and then this script again."
  fi
  entities=$(add_line "$entities" "$id")
  needs update "identity/entity/id/$id"
  plan change "$vault" write "identity/entity/id/$id" disabled=true
}

# create_disabled_entity ALIAS
create_disabled_entity() {
  if [ -n "$dry_run" ]; then
    echo "Would create a disabled entity with the alias $1 in auth/$mount" >&2
    return
  fi

  id=$(run "$vault" write -field=id identity/entity disabled=true)
  entities=$(add_line "$entities" "$id")

  # If the client has logged in meanwhile, this moves its alias, and its first token is revoked by its name.
  run "$vault" write identity/entity-alias name="$1" mount_accessor="$mount_accessor" canonical_id="$id" > /dev/null
}

# is_entity_token TOKEN MOUNT
is_entity_token() {
  for id in $entities; do
    is_login "$1" "$2" entity_id "$id" && return
  done
  is_login "$1" "$2" display_name "$(echo "$2" | tr / -)-system:serviceaccount:$app_namespace:$app"
}

enabling_commands() {
  echo
  for id in $entities; do
    printf '\n  %s write identity/entity/id/%s disabled=false' "$vault" "$id"
  done
}
