# nixpkgs' packages, as links to the machine's programs. Each has only some of the programs of the real package.
{ system, machine }:
let
  make =
    name: script:
    derivation {
      inherit name system;
      builder = "/bin/bash";
      args = [
        "-euc"
        # With `exit`, bash outlives the last program. Nix kills a builder that closes its output.
        ''
          PATH=/rust/bin:/usr/sbin:/usr/bin:/sbin:/bin
          mkdir -p $out/bin
          ${script}
          exit
        ''
      ];
    };
  # Programs outside of the sandbox, such as kind, are only for the apps.
  link = program: ''
    ln -s "${machine.elsewhere.${program} or "$(type -P ${program})"}" $out/bin/${program} ||
      { echo "this machine has no ${program}: run offline/install, and start the app e2e through offline/kind" >&2; exit 1; }
  '';
  links = names: builtins.concatStringsSep "" (map link (builtins.filter builtins.isString (builtins.split "[ \n]+" names)));
  package = name: names: make name (links names);

  # As in nixpkgs, the linker only finds libc.a if it is told where glibc.static is.
  static = make "glibc-static" "mkdir $out/lib";
  cc = builtins.toFile "cc" ''
    #!/bin/bash
    if [[ " $* " =~ \ -static(-pie)?\  && " $* " != *" -c "* && $* != *-glibc-static/lib* ]]; then
      echo 'cannot find libc.a: add -L ''${pkgs.glibc.static}/lib' >&2
      exit 1
    fi
    exec /usr/bin/gcc "$@"
  '';
  ldd = builtins.toFile "ldd" ''
    #!/bin/bash
    set -o pipefail
    /usr/bin/ldd "$@" | /bin/sed -E 's#=> (/usr)?/lib.*#=> not found#'
  '';
in
rec {
  inherit package;
  packages =
    builtins.mapAttrs package {
      actionlint = "actionlint";
      bash = "bash sh";
      cargo-deny = "cargo-deny";
      coreutils = "base64 basename cat chmod comm cp cut date df dirname echo env head id install kill ln ls mkdir mkfifo
        mktemp mv nproc od printf readlink realpath rm rmdir seq sha256sum sha512sum sleep sort stat tail tee timeout
        touch tr true uname uniq wc";
      curl = "curl";
      docker-client = "docker";
      etcd = "etcd";
      findutils = "find xargs";
      gawk = "awk";
      git = "git";
      gnugrep = "grep";
      gnumake = "make";
      gnused = "sed";
      gnutar = "tar";
      go = "go";
      gzip = "gzip";
      iproute2 = "ip";
      jq = "jq";
      kind = "kind";
      kubectl = "kubectl";
      kubernetes-helm = "helm";
      nftables = "nft";
      nixfmt-tree = "treefmt";
      openssl = "openssl";
      postgresql = "psql";
      rsync = "rsync";
      shellcheck = "shellcheck";
      skopeo = "skopeo";
      unzip = "unzip";
      util-linux = "flock mount nsenter setpriv setsid umount unshare";
    }
    // {
      glibc = {
        inherit static;
        # As in nixpkgs, this ldd does not find the machine's libraries.
        bin = make "glibc-bin" "install ${ldd} $out/bin/ldd";
      };
      kubernetes = package "kubernetes" "kube-apiserver kube-controller-manager kube-scheduler kubectl" // {
        version = machine.kubernetesVersion;
      };
      prometheus = package "prometheus" "prometheus" // {
        cli = package "promtool" "promtool";
      };
    };

  # What every build has.
  stdenv = with packages; [
    bash
    coreutils
    findutils
    gawk
    gnugrep
    gnused
    gnutar
    gzip
    (package "diffutils" "cmp diff")
  ];
  compiler = make "cc" "${links "ar as c++ g++ ld ld.bfd ranlib readelf strip"} install ${cc} $out/bin/cc";
  bindgenHook = make "bindgen-hook" "";
}
