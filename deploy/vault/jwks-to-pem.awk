# Converts the public keys that a cluster publishes (JWKS) to the format that Vault's JWT auth reads (PEM):
#
#   kubectl get --raw /openid/v1/jwks | awk -f jwks-to-pem.awk
#
# openssl cannot read JWKS. All binary values are hexadecimal strings here, because awk has no bytes.

BEGIN {
  BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
  # The powers of two. BusyBox may be built without the operator for them.
  POWER[0] = 1
  for (k = 1; k <= 6; k++) POWER[k] = 2 * POWER[k - 1]
  # The algorithm identifiers of RFC 3279 and RFC 5480, in DER. Kubernetes signs with no others.
  RSA = "06092a864886f70d0101010500"
  EC = "06072a8648ce3d0201"
  CURVE["P-256"] = "06082a8648ce3d030107"
  CURVE["P-384"] = "06052b81040022"
  CURVE["P-521"] = "06052b81040023"
}

{ json = json $0 }

END {
  gsub(/[ \t\r]/, "", json)
  if (json !~ /"keys":\[[{].*[}]\].*[}]$/) fail("the input is not a complete JWKS with at least one key")
  # A key has no nested objects, so each further brace starts one.
  count = split(json, keys, "{")
  for (k = 3; k <= count; k++) all = all pem(public_key(keys[k]))
  printf "%s", all
}

function fail(cause) {
  print "jwks-to-pem.awk: " cause > "/dev/stderr"
  exit 1
}

function field(key, name) {
  if (!match(key, "\"" name "\":\"[A-Za-z0-9_-]+\"")) fail("a key has no valid \"" name "\"")
  return substr(key, RSTART + length(name) + 4, RLENGTH - length(name) - 5)
}

# The SubjectPublicKeyInfo of RFC 5280.
function public_key(key,    type, algorithm, value) {
  type = field(key, "kty")
  if (type == "RSA") {
    algorithm = RSA
    value = der("30", integer(decode(field(key, "n"))) integer(decode(field(key, "e"))))
  } else if (type == "EC" && (field(key, "crv") in CURVE)) {
    algorithm = EC CURVE[field(key, "crv")]
    value = "04" decode(field(key, "x")) decode(field(key, "y"))
  } else {
    fail("a key is neither RSA, nor EC with P-256, P-384 or P-521")
  }
  return der("30", der("30", algorithm) der("03", "00" value))
}

function der(tag, value,    size) {
  size = length(value) / 2
  return tag sprintf(size < 128 ? "%02x" : size < 256 ? "81%02x" : "82%04x", size) value
}

# Integers in DER are signed.
function integer(value) {
  return der("02", (value ~ /^[0-7]/ ? "" : "00") value)
}

# From base64url without padding.
function decode(text,    i, bits, size, hex) {
  gsub(/-/, "+", text)
  gsub(/_/, "/", text)
  for (i = 1; i <= length(text); i++) {
    bits = bits * 64 + index(BASE64, substr(text, i, 1)) - 1
    if ((size += 6) < 8) continue
    size -= 8
    hex = hex sprintf("%02x", int(bits / POWER[size]))
    bits %= POWER[size]
  }
  return hex
}

function pem(hex,    i, bits, size, text, lines) {
  for (i = 1; i <= length(hex); i++) {
    bits = bits * 16 + index("0123456789abcdef", substr(hex, i, 1)) - 1
    if ((size += 4) < 6) continue
    size -= 6
    text = text substr(BASE64, int(bits / POWER[size]) + 1, 1)
    bits %= POWER[size]
  }
  if (size) text = text substr(BASE64, bits * POWER[6 - size] + 1, 1) (size == 2 ? "==" : "=")
  for (i = 1; i <= length(text); i += 64) lines = lines substr(text, i, 64) "\n"
  return "-----BEGIN PUBLIC KEY-----\n" lines "-----END PUBLIC KEY-----\n"
}
