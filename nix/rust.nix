# Builds a program of the workspace in two derivations: its dependencies, and then our crates. A change of our source
# does not compile the dependencies again.
{
  # The compiler and the target platform.
  rustPlatform,
  cargoDeps,
  package,
  # Another name gives another derivation with the same content. checks.nix uses this to build everything twice.
  name ? package,
  profile,
  # The workspace's crates that the program consists of.
  crates,
  rustflags ? [ ],
  nativeBuildInputs ? [ ],
  buildInputs ? [ ],
  env ? { },
}:
let
  workspace = import ./workspace.nix;
  source = paths: import ./source.nix { paths = workspace.manifests ++ paths; };
  common = {
    inherit (workspace) version;
    inherit cargoDeps nativeBuildInputs buildInputs;
    buildType = profile;
    cargoBuildFlags = [
      "--locked"
      "--package"
      package
    ];
    postPatch = workspace.standIns;
    doCheck = false;
    # The SBOM lists the dependencies, as a separate output.
    auditable = false;
    env = env // {
      # The flag of .cargo/config.toml, so that the images match the tested programs. Build paths are removed from the
      # binary.
      RUSTFLAGS = toString (
        [
          "--cfg tokio_unstable"
          "--remap-path-prefix=/build/source=/source"
          "--remap-path-prefix=/build/cargo-vendor-dir=/vendor"
        ]
        ++ rustflags
      );
    };
  };
  dependencies = rustPlatform.buildRustPackage (
    common
    // {
      pname = "${name}-dependencies";
      src = source [ ];
      # Without this, cargo would take the stand-ins for our crates: it compares times, and all files in the store have
      # the same.
      installPhase = ''
        for package in ${toString workspace.packages}; do
          rm -rf target/*/${profile}/.fingerprint/$package-*
        done
        mkdir -p $out
        cp -r --preserve=timestamps target $out/target
      '';
      dontFixup = true;
    }
  );
in
rustPlatform.buildRustPackage (
  common
  // {
    pname = name;
    src = source crates;
    # With their times, by which cargo decides what is up to date. nixpkgs copies the crates, and cargo would compile
    # the newer copies again. Files in the store all have the same time. (The stand-in links to the crates, so it is not
    # affected.)
    preBuild = ''
      cp -r --preserve=timestamps ${dependencies}/target target
      chmod -R u+w target
      find "$NIX_BUILD_TOP/cargo-vendor-dir" ! -type l -exec touch --date=@1 {} +
    '';
    # Each node pulls this binary, so it is stripped.
    stripAllList = [ "bin" ];
    passthru = { inherit dependencies; };
    meta.mainProgram = package;
  }
)
