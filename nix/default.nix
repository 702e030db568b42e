# All outputs of the flake, as a function of a package set and the Rust of rust-toolchain.toml.
{ pkgs, toolchain }:
let
  rustPlatform = pkgs.makeRustPlatform {
    cargo = toolchain;
    rustc = toolchain;
  };
  compilers = [
    toolchain
    rustPlatform.bindgenHook
  ];
  cargoDeps = rustPlatform.importCargoLock { lockFile = ../Cargo.lock; };
  # RocksDB's flags are only tested for x86-64; elsewhere the crate builds it.
  hasRocksdb = pkgs.stdenv.hostPlatform.isx86_64;
  librocksdb = import ./rocksdb.nix { inherit pkgs; };
  rocksdbEnv =
    if hasRocksdb then
      {
        ROCKSDB_LIB_DIR = "${librocksdb}";
        ROCKSDB_STATIC = "1";
      }
    else
      { };
  forCargo = {
    inherit
      pkgs
      rustPlatform
      cargoDeps
      rocksdbEnv
      ;
  };

  programs = import ./programs.nix forCargo;
  testPrograms = import ./test-programs.nix forCargo;
  images = import ./image.nix { inherit pkgs programs; };
  manifests = import ./manifests.nix {
    inherit pkgs;
    inherit (programs) controller;
    pinned = images;
  };
  prefixed =
    prefix: set:
    builtins.listToAttrs (
      map (name: {
        name = prefix + name;
        value = set.${name};
      }) (builtins.attrNames set)
    );

  packages = {
    inherit manifests;
    default = packages.images;
    images = import ./images.nix { inherit pkgs images manifests; };
    init-with-chart = import ./init-with-chart.nix {
      inherit pkgs;
      image = images.init;
    };
    client-archive = import ./client-archive.nix {
      inherit pkgs;
      inherit (programs) client;
    };
    sbom = import ./sbom.nix { inherit pkgs; };
  }
  // programs
  // prefixed "image-" images
  // prefixed "index-" (builtins.mapAttrs (name: image: import ./oci-index.nix { inherit pkgs image; }) images)
  // (if hasRocksdb then { inherit librocksdb; } else { });
in
{
  inherit packages;
  checks = import ./checks.nix { inherit pkgs compilers packages; } // {
    workspace = import ./workspace-check.nix forCargo;
  };
  apps = import ./apps.nix { inherit pkgs packages testPrograms; };
  devShells.default = pkgs.mkShell {
    packages = compilers ++ (with import ./tools.nix pkgs; demo ++ e2e ++ development);
    env = rocksdbEnv;
    # cargo prefers the commands in ~/.cargo/bin, such as rustup's clippy, unless PATH gives that directory a place.
    shellHook = ''export PATH=$PATH:''${CARGO_HOME:-$HOME/.cargo}/bin'';
  };
  formatter = pkgs.nixfmt-tree;
}
