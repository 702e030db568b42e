# Turns the values of a release into a values file. It leaves out the images, so that those of the chart apply:
#
#   helm get values RELEASE -o yaml | awk -f release-values.awk

# Helm forgets a null. Without it, installation.name would bring back its binding for all namespaces after a user has removed it.
function end_bindings() {
  if (lacks_binding) print "  namespaces: null"
  lacks_binding = 0
}

lacks_binding && /^(-|  namespaces:)/ { lacks_binding = 0 }
/^[^ ]/ { end_bindings() }
/^bindings:( [{][}])?$/ { $0 = "bindings:"; lacks_binding = 1 }
END { end_bindings() }

# An empty key would delete the values of all earlier files, so a key is only printed together with one below it.
/^(image|injection):$/ { parent = $0 "\n"; block = $0; image_indent = block == "image:" ? 2 : 0; next }
/^[^ ]/ { parent = block = ""; image_indent = 0 }

block == "injection:" && /^  [^ ]/ {
  image_indent = 0
  sub(/  image:\n$/, "", parent)
}
block == "injection:" && $0 == "  image:" { parent = parent $0 "\n"; image_indent = 4; next }

image_indent && /^ +(repository|tag|digest):/ { next }

{
  printf "%s%s\n", parent, $0
  parent = ""
}
