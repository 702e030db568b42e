# The apps for `nix run`. They need no checkout, and install nothing.
{
  pkgs,
  packages,
  testPrograms,
}:
let
  tools = import ./tools.nix pkgs;
  source = paths: import ./source.nix { inherit paths; };
  app = description: program: {
    type = "app";
    inherit program;
    meta = { inherit description; };
  };
  # Nix builds all that an app refers to before it starts the app, which takes many minutes. So this app only refers to
  # the derivation of its script, and builds it after the command `check` has shown that the machine can run it.
  checkedApp =
    {
      name,
      description,
      check,
      otherwise,
      runtimeInputs,
      text,
    }:
    let
      script = pkgs.writeShellApplication { inherit name runtimeInputs text; };
    in
    app description "${pkgs.writeShellScript name ''
      if ! ${check} >/dev/null; then
        echo '${name}: ${otherwise}' >&2
        exit 1
      fi
      script=$(nix-store --realise --no-gc-warning ${builtins.unsafeDiscardOutputDependency script.drvPath}) || exit
      exec "$script/bin/${name}" "$@"
    ''}";
  # The label needs Kubernetes 1.34. With an older nixpkgs, the demo downloads one.
  kubernetes = if builtins.compareVersions pkgs.kubernetes.version "1.34" >= 0 then "${pkgs.kubernetes}/bin" else "prebuilt";
  demo = source [
    "charts"
    "scripts/arguments.sh"
    "scripts/demo"
    "scripts/prebuilt-servers.sh"
    "scripts/start-demo"
  ];
  e2e = source [
    "README.md"
    "deploy"
    "docs"
    "kind"
    "scripts/add-application"
    "scripts/add-values"
    "scripts/arguments.sh"
    "scripts/blocks"
  ];
in
{
  default = app "the controller" "${packages.controller}/bin/kubernetes-vault";
  demo = checkedApp {
    name = "demo";
    description = "delivers secrets on a real control plane with a real Vault";
    check = "${pkgs.util-linux}/bin/unshare --user --map-root-user --net ${pkgs.coreutils}/bin/true";
    otherwise = "user namespaces are not allowed: on Ubuntu, run `sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`";
    runtimeInputs = tools.demo;
    text = ''
      export KV_CONTROLLER_BIN=${packages.controller}/bin/kubernetes-vault
      export KV_INIT_BIN=${packages.init}/bin/kubernetes-vault-init
      export KV_SAMPLE_BIN=${packages.sample-app}/bin/sample-app
      export KV_TESTBED_BIN=${testPrograms.testbed}/bin/testbed
      export KV_KUBERNETES=''${KV_KUBERNETES:-${kubernetes}}
      export KV_ETCD=''${KV_ETCD:-${pkgs.etcd}/bin}
      export KV_HELM=''${KV_HELM:-${pkgs.kubernetes-helm}/bin}
      exec bash ${demo}/scripts/start-demo "$@"
    '';
  };
  e2e = checkedApp {
    name = "e2e";
    description = "the end-to-end suite on kind; takes the arguments of kind/suite";
    check = "${pkgs.coreutils}/bin/timeout 10 ${pkgs.docker-client}/bin/docker version";
    otherwise = "no Docker engine answers: start one that this user may use, or run `nix run .#demo`, which needs none";
    runtimeInputs = tools.e2e;
    text = ''
      export KV_IMAGES=${packages.images}
      export KV_TRIAL_IMAGES=${packages.init-with-chart}
      export KV_CLIENT=${packages.client-archive}
      export KV_E2E_BIN=${testPrograms.e2e}/bin/e2e
      export KV_KIND_VAULT_BIN=${testPrograms.kind-vault}/bin/kind-vault
      exec bash ${e2e}/kind/suite "$@"
    '';
  };
}
