# Replaces rust-overlay: the machine's Rust, but only if the toolchain file asks for that version.
{ system }:
let
  machine = builtins.fromJSON (builtins.readFile ./machine.json);
  tools = import ./tools.nix { inherit system machine; };
  programs = {
    minimal = "cargo rustc rustdoc";
    clippy = "cargo-clippy clippy-driver";
    rustfmt = "cargo-fmt rustfmt";
  };
  toolchain =
    {
      channel,
      profile,
      components,
    }:
    if channel == machine.rustVersion then
      tools.package "rust-${channel}" (toString (map (name: programs.${name}) ([ profile ] ++ components)))
    else
      throw "the flake asks for Rust ${channel}, but rustc in this clone is ${machine.rustVersion}";
in
{
  fromRustupToolchainFile = file: toolchain (builtins.fromTOML (builtins.readFile file)).toolchain;
}
