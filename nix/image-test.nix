# Runs the programs of the three images in file systems without anything else: see image-test/main.rs.
{
  pkgs,
  compilers,
  images,
}:
let
  kubeconfig = builtins.toJSON {
    apiVersion = "v1";
    kind = "Config";
    current-context = "none";
    contexts = [
      {
        name = "none";
        context = {
          cluster = "none";
          user = "none";
        };
      }
    ];
    clusters = [
      {
        name = "none";
        # There is no API server: only Vault's names are under test.
        cluster.server = "http://127.0.0.1:1";
      }
    ];
    users = [
      {
        name = "none";
        user = { };
      }
    ];
  };
  configuration =
    name:
    builtins.toJSON {
      vault = {
        addr = "http://${name}:8200";
        token = "s.aaaaaaaaaaaaaaaaaaaaaaaa";
      };
      kubernetes = {
        watchNamespace = "default";
        serviceNamespace = "default";
        service = "kubernetes-vault";
      };
    };
  write = name: text: "printf '%s\\n' '${text}' > roots/controller/${name}";
in
pkgs.runCommandCC "image-test"
  {
    nativeBuildInputs = compilers ++ [
      pkgs.iproute2
      pkgs.util-linux
    ];
    passAsFile = [ "inside" ];
    inside = ''
      ip link set lo up
      # tmpfs, because the bind mount below may not be allowed to change its flags.
      mount -t tmpfs none "$PWD/roots"
      ${builtins.concatStringsSep "\n" (map (image: ''
        mkdir -p roots/${image.name} image
        tar -xf ${image.archive} -C image
        # An image has one layer, which is its largest blob.
        tar -xf "$(ls -S image/blobs/sha256/* | head -n 1)" -C roots/${image.name}
        rm -rf image
      '') images)}
      # The server is at the second address.
      printf '%s vault.hosts.test\n' ::1 127.0.0.2 > roots/controller/etc/hosts
      echo 'nameserver 127.0.0.1' > roots/controller/etc/resolv.conf
      ${write "kubeconfig.yml" kubeconfig}
      ${write "vault.hosts.test.yml" (configuration "vault.hosts.test")}
      ${write "vault.dns.test.yml" (configuration "vault.dns.test")}
      mount -o remount,bind,ro "$PWD/roots"
      if touch roots/controller/tmp/writable 2>/dev/null; then
        echo 'the root is writable, so this test would prove nothing' >&2
        exit 1
      fi
      ./image-test "$PWD/roots"
    '';
  }
  ''
    rustc --edition 2024 -D warnings -o image-test ${
      builtins.path {
        name = "image-test.rs";
        path = ./image-test/main.rs;
      }
    }
    mkdir roots
    unshare --user --map-root-user --mount --net bash -euo pipefail "$insidePath"
    echo 'the programs run in an empty, read-only root, as any user, and resolve names' > $out
  ''
