# What `make init-image` gives: the init image, and a Helm chart that uses its digest. The other names come from deploy/,
# so that the controller is not built.
{ pkgs, image }:
let
  source = import ./source.nix {
    paths = [
      "charts"
      "deploy/quick-start"
      "deploy/sample-app"
      "release/chart"
    ];
  };
in
pkgs.runCommand "init-with-chart" { nativeBuildInputs = [ pkgs.jq ]; } ''
  mkdir $out
  ln -s ${image} $out/init.tar
  jq --compact-output '{init: .}' ${image.digests} > $out/digests.json
  cp -r --no-preserve=mode ${source}/deploy deploy
  sed -i "s#${image.repository}:${image.tag}#${image.repository}@$(jq -r .manifest ${image.digests})#" \
    deploy/sample-app/token/deployment.yaml
  bash ${source}/release/chart deploy $out
''
