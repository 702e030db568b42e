# nixpkgs' functions for derivations.
{
  system,
  machine,
  tools,
}:
let
  path = packages: builtins.concatStringsSep ":" (map (package: "${package}/bin") packages);
  # Any other attribute may mean something to nixpkgs, as buildInputs does.
  implemented = [
    "env"
    "meta"
    "nativeBuildInputs"
    "outputs"
    "passAsFile"
    "passthru"
  ];
  runWith =
    stdenv: name: arguments: script:
    let
      unknown = builtins.attrNames (removeAttrs arguments (implemented ++ arguments.passAsFile or [ ]));
      inputs = arguments.nativeBuildInputs or [ ];
      passthru = arguments.passthru or { };
      variables = removeAttrs arguments [
        "env"
        "meta"
        "nativeBuildInputs"
        "passthru"
      ];
    in
    if unknown != [ ] then
      throw "${name}: offline/nixpkgs does not implement ${toString unknown}"
    else
      derivation (
        variables
        // arguments.env or { }
        // (if builtins.elem tools.bindgenHook inputs then { } else { LIBCLANG_PATH = "/without-bindgenHook"; })
        // {
          inherit name system script;
          inherit (machine) compilers;
          PATH = path (inputs ++ stdenv);
          builder = "/bin/bash";
          args = [
            "-euc"
            ''
              set -o pipefail
              shopt -s nullglob
              export TZ=UTC SOURCE_DATE_EPOCH=315532800
              umask 0022
              # Gives other processes priority. Each build has its own session, and with it a scheduling group that
              # `nice` does not change.
              { echo 19 > /proc/self/autogroup; } 2>/dev/null || true
              eval "$script"
            ''
          ];
        }
      )
      // {
        inherit passthru;
        meta = arguments.meta or { };
      }
      // passthru;
in
rec {
  runCommand = runWith tools.stdenv;
  runCommandCC = runWith ([ tools.compiler ] ++ tools.stdenv);
  writeText =
    name: text:
    runCommand name {
      inherit text;
      passAsFile = [ "text" ];
    } ''cp "$textPath" $out'';
  writeShellScript =
    name: text:
    runCommand name {
      text = "#!/bin/bash\n${text}";
      passAsFile = [ "text" ];
    } ''install -m 0555 "$textPath" $out'';
  # nixpkgs would keep the user's PATH behind the declared programs.
  writeShellApplication =
    {
      name,
      runtimeInputs,
      text,
    }:
    runCommand name
      {
        text = "#!/bin/bash\nset -o errexit -o nounset -o pipefail\nexport PATH=\"${path runtimeInputs}\"\n${text}";
        passAsFile = [ "text" ];
        nativeBuildInputs = [ tools.packages.shellcheck ];
      }
      ''
        install -D -m 0555 "$textPath" $out/bin/${name}
        shellcheck $out/bin/${name}
      '';
  # Only for the evaluation: `nix develop` needs nixpkgs' setup script.
  mkShell =
    {
      packages,
      env,
      shellHook,
    }:
    runCommand "nix-shell" {
      env = env // {
        inherit shellHook;
      };
      nativeBuildInputs = packages;
    } "touch $out";
}
