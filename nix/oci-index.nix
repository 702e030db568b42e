# An OCI layout whose index has the image of this architecture. A release joins the images of both architectures with
# the same script.
{ pkgs, image }:
pkgs.runCommand "index-${baseNameOf image.repository}-${image.tag}.tar" { nativeBuildInputs = [ pkgs.jq ]; } ''
  bash ${../release/index} ${image} $out
''
