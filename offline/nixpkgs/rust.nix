# nixpkgs' Rust functions. The phases, their order and the directories are the same.
{
  runCommand,
  runCommandCC,
  tools,
  target,
}:
let
  # A crate from the registry, by its checksum in Cargo.lock. offline/nix adds it to the store before the build.
  fetchCrate =
    {
      pname,
      version,
      sha256,
      unpack,
    }:
    assert !unpack;
    derivation {
      name = "${pname}-${version}.crate";
      # This is never built, so it belongs to no system.
      system = "builtin";
      builder = "/bin/false";
      outputHashMode = "flat";
      outputHashAlgo = "sha256";
      outputHash = sha256;
    };
  importCargoLock =
    { lockFile }:
    let
      crates = builtins.filter (package: package ? checksum) (builtins.fromTOML (builtins.readFile lockFile)).package;
      unpack = crate: ''
        tar -xzf ${
          fetchCrate {
            pname = crate.name;
            inherit (crate) version;
            sha256 = crate.checksum;
            unpack = false;
          }
        } -C $out
        printf '{"files":{},"package":"%s"}' ${crate.checksum} > $out/${crate.name}-${crate.version}/.cargo-checksum.json
      '';
    in
    runCommand "cargo-vendor-dir" {
      # Too long for an environment variable.
      unpacking = builtins.concatStringsSep "" (map unpack crates);
      passAsFile = [ "unpacking" ];
    } ''
      mkdir -p $out
      source "$unpackingPath"
      cp ${lockFile} $out/Cargo.lock
    '';
  buildRustPackage =
    { cargo, rustc }:
    {
      pname,
      version,
      src,
      cargoDeps,
      buildType,
      cargoBuildFlags ? [ ],
      postPatch ? "",
      preBuild ? "",
      postInstall ? "",
      # As in nixpkgs, a phase that is replaced does not run its hooks.
      buildPhase ? ''
        ${preBuild}
        export "CARGO_PROFILE_''${buildType@U}_STRIP=false"
        cargo build -j "$NIX_BUILD_CORES" --target ${target} --offline \
          ${if buildType == "debug" then "" else "--profile ${buildType}"} ${toString cargoBuildFlags}
      '',
      installPhase ? ''
        mkdir -p $out/bin
        find target/${target}/${buildType} -maxdepth 1 -type f -executable -exec cp -t $out/bin {} +
        ${postInstall}
      '',
      doCheck,
      auditable,
      dontFixup ? false,
      stripAllList ? [ ],
      nativeBuildInputs ? [ ],
      env ? { },
      passthru ? { },
      meta ? { },
    }:
    assert !doCheck && !auditable;
    runCommandCC "${pname}-${version}"
      {
        inherit passthru meta;
        env = env // {
          inherit src buildType;
        };
        nativeBuildInputs = nativeBuildInputs ++ [
          cargo
          rustc
        ];
      }
      ''
        cp -r --preserve=timestamps $src source
        cp -r ${cargoDeps} cargo-vendor-dir
        chmod -R u+w source cargo-vendor-dir
        cmp source/Cargo.lock cargo-vendor-dir/Cargo.lock
        mkdir .cargo
        cat > .cargo/config.toml <<TOML
        [source.crates-io]
        replace-with = "vendored-sources"
        [source.vendored-sources]
        directory = "$NIX_BUILD_TOP/cargo-vendor-dir"
        [target.${target}]
        rustflags = ["-Cforce-frame-pointers=yes"]
        TOML
        cd source
        ${postPatch}
        ${buildPhase}
        ${installPhase}
        for directory in ${if dontFixup then "" else toString stripAllList}; do
          strip -s $out/$directory/*
        done
      '';
in
{
  inherit fetchCrate;
  makeRustPlatform = toolchain: {
    inherit importCargoLock;
    inherit (tools) bindgenHook;
    buildRustPackage = buildRustPackage toolchain;
  };
}
