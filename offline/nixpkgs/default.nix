# Replaces nixpkgs on machines that cannot download it: the functions that nix/ uses, made of the machine's tools.
#
# It must be stricter than nixpkgs, or it hides faults. So a missing attribute or an argument that is not implemented
# fails the evaluation, and a build only finds the programs that it declares.
{ system }:
let
  cpu = builtins.head (builtins.split "-" system);
  # offline/nix writes this file. The compilers' versions are part of each derivation, so another compiler rebuilds
  # everything.
  machine = builtins.fromJSON (builtins.readFile ./machine.json);
  tools = import ./tools.nix { inherit system machine; };
  build = import ./build.nix { inherit system machine tools; };
  rust = import ./rust.nix {
    inherit tools;
    inherit (build) runCommand runCommandCC;
    target = "${cpu}-unknown-linux-gnu";
  };
  otherRust = name: throw "pkgs.${name} is nixpkgs' Rust, not that of rust-toolchain.toml: use the toolchain of flake.nix";
in
tools.packages
// build
// {
  inherit (rust) fetchCrate makeRustPlatform;
  cargo = otherRust "cargo";
  clippy = otherRust "clippy";
  rustc = otherRust "rustc";
  rustfmt = otherRust "rustfmt";
  rustPlatform = otherRust "rustPlatform";
  stdenv.hostPlatform = {
    inherit system;
    isx86_64 = cpu == "x86_64";
    go.GOARCH = if cpu == "x86_64" then "amd64" else "arm64";
  };
}
