{
  description = "A stand-in for nixpkgs and rust-overlay: the few attributes that the flake uses, made of the machine's own tools";

  outputs =
    { self }:
    {
      legacyPackages = builtins.listToAttrs (
        map (system: {
          name = system;
          value = import ./. { inherit system; };
        }) [
          "x86_64-linux"
          "aarch64-linux"
        ]
      );
      lib.mkRustBin = { }: pkgs: import ./rust-overlay.nix { inherit (pkgs.stdenv.hostPlatform) system; };
    };
}
