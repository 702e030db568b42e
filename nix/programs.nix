# The programs of a release, linked statically with glibc. It resolves names through /etc/hosts and DNS without loading
# a library: image-test/ checks that. The Dockerfile has the same profiles and flags.
{
  pkgs,
  rustPlatform,
  cargoDeps,
  rocksdbEnv,
}:
let
  static =
    arguments:
    import ./rust.nix (
      arguments
      // {
        inherit rustPlatform cargoDeps;
        rustflags = [
          "-C target-feature=+crt-static"
          # Not in buildInputs: build scripts would then be linked against libc.a, too, which fails.
          "-L native=${pkgs.glibc.static}/lib"
          # The controller has 75,000 addresses to adjust at its start. They take 1.7 MiB, or 30 KiB as a bitmap.
          "-C link-arg=-Wl,-z,pack-relative-relocs"
        ]
        # rustc would use its own lld on x86-64. With GNU ld, a build there also tests the flags for arm64.
        ++ (if pkgs.stdenv.hostPlatform.isx86_64 then [ "-C linker-features=-lld" ] else [ ])
        ++ arguments.rustflags or [ ];
      }
    );
in
{
  controller = static {
    package = "kubernetes-vault-controller";
    mainProgram = "kubernetes-vault";
    profile = "image";
    rustflags = [
      "-L native=${import ./static-cxx.nix { inherit pkgs; }}"
      # rustc names libstdc++ after libc, which it needs. GNU ld does not search backwards.
      "-C link-arg=-Wl,-Bstatic,--start-group,-lstdc++,-lm,-lc,-lgcc_eh,-lgcc,--end-group"
    ];
    nativeBuildInputs = [ rustPlatform.bindgenHook ];
    env = rocksdbEnv;
  };
  init = static {
    package = "kubernetes-vault-init";
    profile = "init";
  };
  client = static {
    package = "kubernetes-vault";
    # The profile `init` aborts at a panic, but `lint` must survive one in its CEL evaluator.
    profile = "image";
  };
  sample-app = static {
    package = "sample-app";
    profile = "init";
  };
}
