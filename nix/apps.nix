# The apps for `nix run`.
{
  pkgs,
  packages,
  programs,
}:
let
  app = name: description: runtimeInputs: text: {
    type = "app";
    program = "${pkgs.writeShellApplication { inherit name runtimeInputs text; }}/bin/${name}";
    meta = { inherit description; };
  };
  # The script and the manifests that it applies.
  demo = import ./source.nix {
    paths = [
      "deploy"
      "scripts/demo"
    ];
  };
in
{
  default = app "kubernetes-vault" "the controller" [ ] ''
    exec ${packages.controller}/bin/kubernetes-vault "$@"
  '';
  # The testbed gets Vault itself: its licence keeps it out of nixpkgs' cache.
  demo = app "demo" "the main job on a real control plane and a real Vault" ((import ./tools.nix pkgs).demo) ''
    export KV_CONTROLLER_BIN=${packages.controller}/bin/kubernetes-vault
    export KV_INIT_BIN=${packages.init}/bin/kubernetes-vault-init
    export KV_SAMPLE_BIN=${packages.sample-app}/bin/sample-app
    export KV_DEMO=1
    exec ${programs.testbed}/bin/testbed run -- bash ${demo}/scripts/demo "$@"
  '';
  e2e = app "e2e" "the end-to-end suite on a kind cluster, from a checkout" ((import ./tools.nix pkgs).make) ''
    if [[ ! -e Makefile || ! -d tests/e2e ]]; then
      echo 'e2e runs from a checkout of kubernetes-vault: change into one, and try again' >&2
      exit 1
    fi
    # As rustPlatform.bindgenHook sets it in a shell: bindgen reads RocksDB's header, which includes those of libc.
    flags=${pkgs.clang}/nix-support
    if [[ -e $flags/libc-cflags ]]; then
      export LIBCLANG_PATH=${pkgs.libclang.lib}/lib
      BINDGEN_EXTRA_CLANG_ARGS="$(cat "$flags"/{cc-cflags,libc-cflags,libcxx-cxxflags})"
      export BINDGEN_EXTRA_CLANG_ARGS
    fi
    # The images are this flake's too: nix/setup.sh.
    export KV_NIXPKGS="''${KV_NIXPKGS-pinned}"
    exec make e2e-kind
  '';
}
