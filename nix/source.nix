# The files of this repository that a build can see. Changes to documents, tests or CI do not change the images or their
# derivations.
{
  paths,
  # Unit tests are next to the code, but programs do not need them.
  withTests ? false,
}:
let
  root = toString ../.;
  begins = prefix: text: builtins.substring 0 (builtins.stringLength prefix) text == prefix;
  allowed =
    relative: type: path:
    relative == path || begins (path + "/") relative || (type == "directory" && begins (relative + "/") path);
  isTest =
    path:
    !withTests
    && builtins.elem (baseNameOf path) [
      "fuzz.rs"
      "tests"
      "tests.rs"
    ];
  # The filter would ignore a path that has moved, and only a build would fail.
  missing = builtins.filter (path: !builtins.pathExists (../. + "/${path}")) paths;
in
assert missing == [ ] || throw "nix/ names files that do not exist: ${toString missing}";
builtins.path {
  # The build directory's name. It is part of the paths that rust.nix removes from the binaries.
  name = "source";
  path = ../.;
  filter =
    path: type:
    let
      relative = builtins.substring (builtins.stringLength root + 1) (-1) path;
    in
    builtins.elem relative paths
    || (builtins.any (allowed relative type) paths && !(isTest path && !builtins.any (begins (relative + "/")) paths));
}
