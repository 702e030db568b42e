# The workspace as in Cargo.toml, with empty crates in place of those that a build does not see.
#
# Cargo reads the manifests of all members before it compiles one of them, and needs a source file for each.
let
  manifest = builtins.fromTOML (builtins.readFile ../Cargo.toml);
  members = map (path: {
    inherit path;
    manifest = builtins.fromTOML (builtins.readFile (../. + "/${path}/Cargo.toml"));
  }) manifest.workspace.members;

  # The sources of a member's programs, tests and benchmarks, and where cargo looks for those without a path.
  targets =
    member: kind: directory:
    map (target: "${member.path}/${target.path or "${directory}/${target.name}.rs"}") (member.manifest.${kind} or [ ]);
  library = member: if member.manifest ? lib.path then [ "${member.path}/${member.manifest.lib.path}" ] else [ ];
  allTargets =
    member:
    library member
    ++ targets member "bin" "src/bin"
    ++ targets member "test" "tests"
    ++ targets member "bench" "benches";
  standIn = member: ''
    if [ ! -e ${member.path}/src ]; then
      mkdir -p ${member.path}/src
      : > ${member.path}/src/lib.rs
      echo 'fn main() {}' > ${member.path}/src/main.rs
    fi
    for target in ${toString (allTargets member)}; do
      mkdir -p "$(dirname "$target")"
      [ -e "$target" ] || echo 'fn main() {}' > "$target"
    done
  '';

  # The members that `member` depends on, also through a feature. A dependency may have another name than its package.
  dependencies =
    member:
    let
      packageOf = name: value: value.package or manifest.workspace.dependencies.${name}.package or name;
      names = builtins.attrValues (builtins.mapAttrs packageOf (member.manifest.dependencies or { }));
    in
    named names;
  named = names: builtins.filter (member: builtins.elem member.manifest.package.name names) members;
  withKeys = map (member: member // { key = member.path; });
  withDependencies =
    names:
    builtins.genericClosure {
      startSet = withKeys (named names);
      operator = member: withKeys (dependencies member);
    };
  sources =
    member:
    [ (if member.path == "." then "src" else member.path) ] ++ member.manifest.package.metadata.includes.build or [ ];
in
{
  inherit (manifest.workspace.package) version license;
  # The files that are enough to compile the dependencies. The other sources are added later.
  manifests = [
    "Cargo.toml"
    "Cargo.lock"
    "crates/controller/raft-ledger/build.rs"
  ]
  ++ map (member: if member.path == "." then "Cargo.toml" else "${member.path}/Cargo.toml") members;
  packages = map (member: member.manifest.package.name) members;
  # The files that the programs of these packages are made of.
  sourcesOf = names: builtins.concatMap sources (withDependencies names);
  standIns = builtins.concatStringsSep "" (map standIn members);
}
