# What `make plugin` gives: a directory with the archive of the kubectl plugin and `lint` for this architecture.
{ pkgs, plugin }:
let
  inherit (import ./workspace.nix) version;
  name = "kubectl-vault_secrets-${version}-linux-${pkgs.stdenv.hostPlatform.go.GOARCH}.tar.gz";
  source = import ./source.nix {
    paths = [
      "LICENSE"
      "release/lib.sh"
    ];
  };
in
pkgs.runCommand "plugin-archive" { } ''
  source ${source}/release/lib.sh

  mkdir files $out
  cp ${source}/LICENSE ${plugin}/bin/* files
  cd files
  reproducible_tar -cf - -- * | gzip --best --no-name > $out/${name}
''
