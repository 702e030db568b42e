# Packages for the apps and the development shell, by purpose.
pkgs:
let
  shell = [
    pkgs.bash
    pkgs.coreutils
    pkgs.findutils
    pkgs.gawk
    pkgs.gnugrep
    pkgs.gnused
    pkgs.gnutar
    pkgs.gzip
    pkgs.util-linux
  ];
  # kind/charts.sh copies PostgreSQL and nginx from this machine. nixpkgs' ldd would not find their libraries.
  ldd = pkgs.writeShellApplication {
    name = "ldd";
    runtimeInputs = [ ];
    text = ''exec /usr/bin/ldd "$@"'';
  };
in
{
  # What scripts/demo and the testbed start. The testbed downloads Vault, whose licence keeps it out of nixpkgs' cache.
  # For arm64 it builds Vault with Go.
  demo =
    shell
    ++ [
      pkgs.curl
      pkgs.etcd
      pkgs.glibc.bin
      pkgs.iproute2
      pkgs.kubernetes
      pkgs.kubernetes-helm
      pkgs.nftables
      pkgs.unzip
    ]
    ++ (if pkgs.stdenv.hostPlatform.isx86_64 then [ ] else [ pkgs.go ]);
  # What kind/suite and its cases start.
  e2e = shell ++ [
    ldd
    pkgs.docker-client
    pkgs.jq
    pkgs.kind
    pkgs.kubectl
    pkgs.kubernetes-helm
    pkgs.openssl
  ];
  # What the Makefile's targets need besides.
  development = [
    pkgs.actionlint
    pkgs.cargo-deny
    pkgs.git
    pkgs.gnumake
    pkgs.postgresql
    pkgs.prometheus
    pkgs.prometheus.cli
    pkgs.rsync
    pkgs.shellcheck
    pkgs.skopeo
  ];
}
