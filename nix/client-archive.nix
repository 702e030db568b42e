# What `make client` gives: a directory with the archive of the client for this architecture.
{ pkgs, client }:
let
  inherit (import ./workspace.nix) version;
  name = "kubernetes-vault-${version}-linux-${pkgs.stdenv.hostPlatform.go.GOARCH}.tar.gz";
  source = import ./source.nix {
    paths = [
      "LICENSE"
      "release/lib.sh"
    ];
  };
in
pkgs.runCommand "client-archive" { } ''
  source ${source}/release/lib.sh

  mkdir files $out
  cp ${source}/LICENSE ${client}/bin/* files
  cd files
  reproducible_tar -cf - -- * | gzip --best --no-name > $out/${name}
''
