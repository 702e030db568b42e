{
  description = "Gives Kubernetes pods their secrets and tokens from HashiCorp Vault or OpenBao";

  # Without internet, offline/nix replaces both inputs.
  inputs = {
    nixpkgs.url = "github:NixOS/nixpkgs/nixos-unstable";
    # nixpkgs has only one version of Rust. This has each release, so the flake can follow rust-toolchain.toml.
    rust-overlay = {
      url = "github:oxalica/rust-overlay";
      inputs.nixpkgs.follows = "nixpkgs";
    };
  };

  outputs =
    {
      self,
      nixpkgs,
      rust-overlay,
    }:
    let
      on =
        system:
        import ./nix rec {
          pkgs = nixpkgs.legacyPackages.${system};
          toolchain = (rust-overlay.lib.mkRustBin { } pkgs).fromRustupToolchainFile ./rust-toolchain.toml;
        };
      x86_64 = on "x86_64-linux";
      aarch64 = on "aarch64-linux";
      needsLinux = throw "kubernetes-vault's flake needs Linux: on a Mac, `make images` builds the images with Docker";
      # Only building or running fails: `nix flake show` reads the apps of all systems, also on Linux.
      refused = {
        drvPath = needsLinux;
        outPath = needsLinux;
        program = needsLinux;
      };
      # A Mac gets the same names, so that Nix prints the reason instead of "does not provide attribute".
      forAll = output: rec {
        x86_64-linux = x86_64.${output};
        aarch64-linux = aarch64.${output};
        aarch64-darwin = builtins.mapAttrs (name: value: value // refused) x86_64-linux;
        x86_64-darwin = aarch64-darwin;
      };
    in
    {
      packages = forAll "packages";
      checks = forAll "checks";
      apps = forAll "apps";
      devShells = forAll "devShells";
      formatter = {
        x86_64-linux = x86_64.formatter;
        aarch64-linux = aarch64.formatter;
        aarch64-darwin = nixpkgs.legacyPackages.aarch64-darwin.nixfmt-tree;
      };
    };
}
