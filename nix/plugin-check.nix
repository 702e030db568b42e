# The plugin's archive has the files that the manual and krew name, and its programs need no library.
{ pkgs, archive }:
let
  inherit (import ./workspace.nix) version;
in
pkgs.runCommandCC "plugin-check" { } ''
  fail() { echo "the plugin's archive: $*" >&2; exit 1; }

  tar --numeric-owner --utc -tvzf ${archive}/*.tar.gz | awk '{ print $1, $2, $4, $6 }' > listed
  diff - listed <<LIST || fail "it has other files, modes, owners or times"
  -rw-r--r-- 0/0 1970-01-01 LICENSE
  -rwxr-xr-x 0/0 1970-01-01 kubectl-vault_secrets
  -rwxr-xr-x 0/0 1970-01-01 kubernetes-vault-lint
  LIST

  tar -xzf ${archive}/*.tar.gz
  for program in kubectl-vault_secrets kubernetes-vault-lint; do
    readelf -ldW $program > headers
    if grep -qE 'INTERP|NEEDED' headers; then fail "$program is not static"; fi

    # The empty stand-in of workspace.nix would also exit with 0.
    [[ $(./$program --version) == *" ${version}" ]] || fail "$program does not print the version ${version}"
  done

  echo 'the archive has both static programs and the licence' > $out
''
