# The three images. release/layer has their files, which the Dockerfile uses as well.
{ pkgs, programs }:
let
  # aws-lc aborts without a message if the CPU's random number generator keeps failing, as RNDR does on some arm64 hosts.
  # These masks turn off RNDR and RDRAND, so it takes all random numbers from the kernel.
  withoutCpuRandom = [
    "OPENSSL_armcap=~0x20000"
    "OPENSSL_ia32cap=~0x4000000000000000"
  ];

  image =
    name: config:
    import ./oci-image.nix {
      inherit pkgs name;
      config = config // {
        Env = config.Env or [ ] ++ withoutCpuRandom;
      };
      tag = (import ./workspace.nix).version;
      architecture = pkgs.stdenv.hostPlatform.go.GOARCH;
      # nixpkgs' glibc refers to files in the store that are not part of the image. These paths are overwritten.
      layer = ''
        bash ${../release/layer} ${name} ${programs.${name}}/bin layer
        LC_ALL=C find layer -type f -exec sed -i s,/nix/store/,/not-there/,g {} +
      '';
    };
in
builtins.mapAttrs image {
  controller = {
    Env = [ "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" ];
    Entrypoint = [ "docker-entrypoint.sh" ];
    Cmd = [ "kubernetes-vault" ];
  };
  init.Entrypoint = [ "/kubernetes-vault-init" ];
  sample-app.Entrypoint = [ "/sample-app" ];
}
