# What `nix build` gives: the images of this architecture with their digests, and manifests and a Helm chart that use
# these digests.
{
  pkgs,
  images,
  manifests,
}:
let
  names = builtins.attrNames images;
  each = separator: text: builtins.concatStringsSep separator (map text names);
  chart = import ./source.nix {
    paths = [
      "charts"
      "release/chart"
    ];
  };
in
pkgs.runCommand "images" { } ''
  mkdir -p $out
  ${each "\n" (name: "ln -s ${images.${name}} $out/${name}.tar")}
  ln -s ${manifests} $out/deploy
  bash ${chart}/release/chart ${manifests} $out
  {
    printf '{'
    ${each "\nprintf ','\n" (name: ''printf '"${name}":'; cat ${images.${name}.digests}'')}
    printf '}\n'
  } > $out/digests.json
''
