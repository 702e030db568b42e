# The client's archive has the files that the manual and krew name, and its program needs no library.
{ pkgs, archive }:
let
  inherit (import ./workspace.nix) version;
in
pkgs.runCommandCC "client-check" { } ''
  fail() { echo "the client's archive: $*" >&2; exit 1; }

  tar --numeric-owner --utc -tvzf ${archive}/*.tar.gz | awk '{ print $1, $2, $4, $6 }' > listed
  diff - listed <<LIST || fail "it has other files, modes, owners or times"
  -rw-r--r-- 0/0 1970-01-01 LICENSE
  -rwxr-xr-x 0/0 1970-01-01 kubernetes-vault
  LIST

  tar -xzf ${archive}/*.tar.gz
  readelf -ldW kubernetes-vault > headers
  if grep -qE 'INTERP|NEEDED' headers; then fail "the program is not static"; fi

  # The empty stand-in of workspace.nix would also exit with 0.
  [[ $(./kubernetes-vault --version) == *" client ${version}" ]] || fail "the program does not print the version ${version}"

  echo 'the archive has the static client and the licence' > $out
''
