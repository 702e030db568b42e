# Builds a program of the workspace in two derivations: its dependencies, and then our crates. A change of our source
# does not compile the dependencies again.
{
  rustPlatform,
  cargoDeps,
  package,
  # Builds this test of the package, instead of its programs.
  test ? null,
  # The program is installed with this name.
  mainProgram ? if test == null then package else test,
  profile,
  # The crates and other files that the program is made of.
  paths ? (import ./workspace.nix).sourcesOf [ package ],
  rustflags ? [ ],
  nativeBuildInputs ? [ ],
  env ? { },
}:
let
  workspace = import ./workspace.nix;
  source = paths: import ./source.nix { paths = workspace.manifests ++ paths; };
  ifTest = value: otherwise: if test == null then otherwise else value;
  common = {
    inherit (workspace) version;
    inherit cargoDeps nativeBuildInputs;
    # nixpkgs gives each derivation its own -frandom-seed, and bindgenHook passes it on. cargo would see other flags in
    # the second derivation, and compile bindgen and RocksDB's crates again.
    env = env // {
      NIX_OUTPATH_USED_AS_RANDOM_SEED = "kubernetes";
      # As in .cargo/config.toml.
      AWS_LC_SYS_NO_JITTER_ENTROPY = "1";
    };
    buildType = profile;
    cargoBuildFlags = [
      "--locked"
      "--package=${package}"
    ]
    ++ ifTest [ "--test=${test}" ] [ ];
    postPatch = workspace.standIns;
    # The flag of .cargo/config.toml, so that the images match the tested programs. The build directory, which depends on
    # Nix's settings, is removed from the paths in the binary.
    preBuild = ''
      export RUSTFLAGS="--cfg tokio_unstable ${toString rustflags}"
      RUSTFLAGS+=" --remap-path-prefix=$NIX_BUILD_TOP/source=/source"
      RUSTFLAGS+=" --remap-path-prefix=$NIX_BUILD_TOP/cargo-vendor-dir=/vendor"
    '';
    doCheck = false;
    # The SBOM lists the dependencies, as a separate output.
    auditable = false;
  };
  dependencies = rustPlatform.buildRustPackage (
    common
    // {
      pname = "${package}-dependencies";
      src = source [ ];
      # Without this, cargo would take the stand-ins for our crates: it compares times, and all files in the store have
      # the same.
      installPhase = ''
        for package in ${toString workspace.packages}; do
          rm -rf target/*/${profile}/build/$package
        done
        # The entries of this cache have a random order.
        rm target/.rustc_info.json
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
    pname = package;
    src = source paths;
    # With their times, by which cargo decides what is up to date. nixpkgs copies the crates, and cargo would compile
    # the newer copies again. Files in the store all have the same time.
    preBuild = common.preBuild + ''
      cp -r --preserve=timestamps ${dependencies}/target target
      chmod -R u+w target
      find "$NIX_BUILD_TOP/cargo-vendor-dir" ! -type l -exec touch --date=@1 {} +
    '';
    postInstall = if mainProgram == package then "" else "mv $out/bin/${package} $out/bin/${mainProgram}";
    # Each node pulls this binary, so it is stripped.
    stripAllList = [ "bin" ];
    passthru = { inherit dependencies; };
    meta = { inherit mainProgram; };
  }
  // ifTest {
    # cargo adds a hash to the name of a test. The older file is the stand-in's.
    installPhase = ''
      install -D "$(find target/*/${profile}/build/${package} -name '${test}-*' -executable -newer ${dependencies})" $out/bin/${test}
    '';
  } { }
)
