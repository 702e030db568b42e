# The dependencies of the programs in CycloneDX format. It only uses Cargo.lock, so everyone gets the same file. It
# lists every crate in the lock file, also those that only tests use.
{ pkgs }:
let
  inherit (import ./workspace.nix) version license;
  lock = builtins.fromTOML (builtins.readFile ../Cargo.lock);
  isOurs = package: !(package ? source);
  reference = package: "pkg:cargo/${package.name}@${package.version}";
  # GitHub only attests an SBOM with a serial number. This one is a UUID made of the content's hash.
  hash = builtins.hashFile "sha256" ../Cargo.lock;
  serial = builtins.concatStringsSep "-" [
    (builtins.substring 0 8 hash)
    (builtins.substring 8 4 hash)
    "8${builtins.substring 13 3 hash}"
    "8${builtins.substring 17 3 hash}"
    (builtins.substring 20 12 hash)
  ];
  component =
    package:
    {
      type = "library";
      bom-ref = reference package;
      inherit (package) name version;
      purl = reference package;
      scope = "required";
    }
    // (
      if isOurs package then
        { licenses = [ { license.id = license; } ]; }
      else
        {
          hashes = [
            {
              alg = "SHA-256";
              content = package.checksum;
            }
          ];
        }
    );
  # Dependencies are listed by name, and with the version if the lock file has several.
  resolve =
    dependency:
    let
      parts = builtins.filter builtins.isString (builtins.split " " dependency);
      name = builtins.head parts;
      candidates = builtins.filter (
        package: package.name == name && (builtins.length parts < 2 || package.version == builtins.elemAt parts 1)
      ) (byName.${name});
    in
    reference (builtins.head candidates);
  byName = builtins.groupBy (package: package.name) lock.package;
in
pkgs.writeText "kubernetes-vault-${version}.cdx.json" (
  builtins.toJSON {
    bomFormat = "CycloneDX";
    specVersion = "1.5";
    serialNumber = "urn:uuid:${serial}";
    version = 1;
    metadata.component = {
      type = "application";
      bom-ref = "kubernetes-vault";
      name = "kubernetes-vault";
      inherit version;
      licenses = [ { license.id = license; } ];
    };
    components = map component lock.package;
    dependencies = [
      {
        ref = "kubernetes-vault";
        dependsOn = map resolve [
          "kubernetes-vault"
          "kubernetes-vault-controller"
          "kubernetes-vault-init"
          "sample-app"
        ];
      }
    ]
    ++ map (package: {
      ref = reference package;
      dependsOn = map resolve (package.dependencies or [ ]);
    }) lock.package;
  }
)
