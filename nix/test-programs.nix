# The programs that the apps `demo` and `e2e` run. They mostly wait, so they are not optimised.
{
  pkgs,
  rustPlatform,
  cargoDeps,
  rocksdbEnv,
}:
let
  ofTheTestbed = [
    "offline/servers"
    "tests/testbed"
  ];
in
{
  testbed = import ./rust.nix {
    inherit rustPlatform cargoDeps;
    package = "kubernetes-vault-testbed";
    profile = "debug";
    paths = ofTheTestbed;
  };

  e2e = import ./rust.nix {
    inherit rustPlatform cargoDeps;
    package = "kubernetes-vault-suites";
    test = "e2e";
    profile = "debug";
    paths = ofTheTestbed ++ [
      "charts"
      "client"
      "crates"
      "deploy"
      "examples/external-ca.sh"
      "init"
      "src"
      "tests/e2e"
      "tests/fixtures"
      "tests/support"
    ];
    nativeBuildInputs = [ rustPlatform.bindgenHook ];
    env = rocksdbEnv;
  };

  # Runs Vault with testcontainers. It is a workspace of its own.
  kind-vault = rustPlatform.buildRustPackage {
    pname = "kind-vault";
    inherit (import ./workspace.nix) version;
    src = builtins.path {
      name = "source";
      path = ../kind/vault;
      filter = path: type: baseNameOf path != "target";
    };
    cargoDeps = rustPlatform.importCargoLock { lockFile = ../kind/vault/Cargo.lock; };
    buildType = "debug";
    doCheck = false;
    auditable = false;
  };
}
