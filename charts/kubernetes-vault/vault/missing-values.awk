# Prints the lines of its input that a values file lacks, below their parent keys:
#
#   FILE=values.yaml awk -f missing-values.awk < wanted.yaml
#
# With KEY, such as vault.addr, it prints the file's value instead. With POD_VAULT_ADDR, the address must be that of the input.
#
# The input is the block style of values.sh. The file may have block style, flow style or JSON. An error of this program only
# prints a line too many, so it knows no more of YAML than keys and simple values.

BEGIN {
  # The user decides these values, so only a missing key counts.
  USERS_CHOICE = "^(vault[.](addr|caCert)|restarts[.]enabled|serviceAccountLogin[.]rolesHaveAudience|injection[.]env|" \
    "config[.]vault[.]tls|replicaCount|affinity)$"
  CONTROLLER_ONLY = "^(config[.]vault[.]tls|restarts|replicaCount|affinity)"

  while ((getline line < ENVIRON["FILE"]) > 0) {
    sub(/^\357\273\277/, "", line)
    sub(/\r$/, "", line)
    read_line(line)
  }

  if (ENVIRON["KEY"] != "") {
    print found[ENVIRON["KEY"]]
    exit
  }
  for (path in repeated) print "WARNING: " ENVIRON["FILE"] " has the key " path " twice, and Helm ignores the first." > "/dev/stderr"
}

function forget_below(path,    key) {
  repeated[path] = 1
  for (key in found) if (index(key, path ".") == 1) delete found[key]
}

function trimmed(text) {
  gsub(/^[ \t]+|[ \t]+$/, "", text)
  return text
}

function unquoted(text) {
  text = trimmed(text)
  gsub(/^["']|["']$/, "", text)
  return text
}

function without_comment(text) {
  sub(/(^|[ \t])#.*/, "", text)
  return trimmed(text)
}

function joined(parent, key) {
  return parent == "" ? key : parent "." key
}

# A list is stored with commas between its items.
function add_item(path, text) {
  found[path] = (found[path] == "" ? "" : found[path] ",") unquoted(text)
}

# Reads one line of a collection in flow style. flow_depth stays above 0 until it ends.
function read_flow(text,    i, character) {
  for (i = 1; i <= length(text); i++) {
    character = substr(text, i, 1)

    if (flow_quote != "") {
      if (character == flow_quote) flow_quote = ""
      else flow_word = flow_word character
    } else if (character ~ /["']/) {
      flow_quote = character
    } else if (character == "{" || character == "[") {
      flow_parent[++flow_depth] = flow_path
      flow_word = flow_has_key = ""
    } else if (character == ":" && !flow_has_key) {
      flow_path = joined(flow_parent[flow_depth], trimmed(flow_word))
      found[flow_path] = flow_word = ""
      flow_has_key = 1
    } else if (character == "," || character == "}" || character == "]") {
      if (trimmed(flow_word) != "") add_item(flow_path, flow_word)
      flow_path = flow_parent[flow_depth]
      flow_word = flow_has_key = ""
      if (character != ",") flow_depth--
    } else {
      flow_word = flow_word character
    }
  }
}

function read_line(line,    text, indent, path, value) {
  text = without_comment(line)
  if (text == "" || text == "---") return
  if (flow_depth > 0) return read_flow(text)

  # The lines of a long string, or of an item in a list.
  indent = match(line, /[^ ]/)
  if (skip_below && indent > skip_below) return
  skip_below = 0

  if (text ~ /^-( |$)/) {
    skip_below = indent
    return add_item(paths[depth], substr(text, 2))
  }

  while (depth > 0 && indents[depth] >= indent) depth--
  path = paths[depth]
  value = text

  if (text !~ /^[[{]/ && match(text, /:([ \t]|$)/)) {
    value = trimmed(substr(text, RSTART + 1))
    path = joined(path, unquoted(substr(text, 1, RSTART - 1)))
    sub(/^&[^ ]* */, "", value)
    if (path in found) forget_below(path)
    paths[++depth] = path
    indents[depth] = indent
    found[path] = ""
  }

  if (value ~ /^[[{]/) {
    flow_path = path
    return read_flow(value)
  }
  if (value ~ /^[|>]/) skip_below = indent
  found[path] = unquoted(value)
}

# Returns the file's list with the items of this one that it lacks, or "" if it lacks none.
function extended_list(path, value,    items, count, i, list) {
  list = found[path]
  gsub(/[][' ]/, "", value)
  if (list == "*" || value == "*") return list == "*" ? "" : "*"

  count = split(value, items, ",")
  for (i = 1; i <= count; i++) {
    if (!index("," list ",", "," items[i] ",")) list = list (list == "" ? "" : ",") items[i]
  }
  return list == found[path] ? "" : list
}

function is_lacking(path, value) {
  if (("controller.enabled" in found) && found["controller.enabled"] == "false" && path ~ CONTROLLER_ONLY) return 0
  if (!(path in found)) return 1
  if (path == "watcher.namespaces") return extended_list(path, value) != ""
  if (path == "vault.addr" && (found[path] == "" || ENVIRON["POD_VAULT_ADDR"] != "")) return found[path] != unquoted(value)
  if (path ~ USERS_CHOICE) return 0

  return found[path] != unquoted(value)
}

# The lines of a certificate follow their key.
!/: |:$/ {
  if (was_printed) print
  next
}

{
  level = (match($0, /[^ ]/) + 1) / 2
  text = without_comment($0)
  key = substr(text, 1, index(text, ":") - 1)
  value = trimmed(substr(text, length(key) + 2))

  wanted_paths[level] = joined(wanted_paths[level - 1], key)
  unprinted[level] = $0
  was_printed = value != "" && is_lacking(wanted_paths[level], value)

  if (was_printed && wanted_paths[level] == "watcher.namespaces") {
    list = extended_list(wanted_paths[level], value)
    gsub(/,/, "', '", list)
    unprinted[level] = "  namespaces: ['" list "']"
  }

  for (i = 1; was_printed && i <= level; i++) {
    if (unprinted[i] != "") print unprinted[i]
    unprinted[i] = ""
  }
}
