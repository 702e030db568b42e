# Format, lints and unit tests of the whole workspace, in one derivation so that dependencies are compiled once. Suites
# with real servers need more than a sandbox offers: `make test` runs them.
{
  pkgs,
  rustPlatform,
  cargoDeps,
  rocksdbEnv,
}:
rustPlatform.buildRustPackage {
  pname = "workspace-check";
  inherit (import ./workspace.nix) version;
  src = import ./source.nix {
    withTests = true;
    paths = [
      ".cargo/config.toml"
      "Cargo.lock"
      "Cargo.toml"
      "benches"
      "charts"
      "client"
      "clippy.toml"
      "crates"
      "deploy"
      "docs"
      "examples"
      "init"
      "offline/servers"
      "rustfmt.toml"
      "src"
      "tests"
    ];
  };
  inherit cargoDeps;
  buildType = "debug";
  doCheck = false;
  auditable = false;
  nativeBuildInputs = [
    rustPlatform.bindgenHook
    # Unit tests start curl, mount and unshare.
    pkgs.curl
    pkgs.util-linux
  ];
  # The flag of .cargo/config.toml, which nixpkgs' own configuration overrides. It is not in `env`: later versions of
  # nixpkgs append to that, which would disable the lints.
  buildPhase = ''
    export RUSTFLAGS='--cfg tokio_unstable'
    cargo fmt --all --check
    cargo clippy --locked --offline --workspace --all-targets -- -D warnings
    cargo test --locked --offline --workspace --lib --bins -- --include-ignored --skip=model_finds_each_bug
  '';
  installPhase = "echo 'format, lints and unit tests' > $out";
  dontFixup = true;
  env = rocksdbEnv;
}
