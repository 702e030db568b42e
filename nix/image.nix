# The three images. release/layer has their files, which the Dockerfile uses as well.
{ pkgs, programs }:
let
  image =
    name: config:
    import ./oci-image.nix {
      inherit pkgs name config;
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
