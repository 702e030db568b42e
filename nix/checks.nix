# Checks of the images, the client and the shell, each as a derivation, so that Nix only repeats them after a change.
{
  pkgs,
  compilers,
  packages,
}:
let
  images = [
    "controller"
    "init"
    "sample-app"
  ];
  each = script: builtins.concatStringsSep "\n" (map script images);
  # These limits, in bytes, are alarms for an accident.
  limits = {
    controller = 40 * 1024 * 1024;
    init = 6 * 1024 * 1024;
    sample-app = 5 * 1024 * 1024;
  };
  binaries = {
    controller = "/bin/kubernetes-vault";
    init = "/kubernetes-vault-init";
    sample-app = "/sample-app";
  };
in
{
  image-layout = pkgs.runCommandCC "image-layout" { nativeBuildInputs = [ pkgs.jq ]; } ''
    fail() { echo "image $image: $*" >&2; exit 1; }
    check() {
      image=$1 archive=$2 bytes=$3 program=$4
      mkdir -p $image/files
      tar -xf $archive -C $image
      [ "$(stat -c %s $archive)" -le "$bytes" ] || fail "larger than $bytes bytes: $(stat -c %s $archive)"
      for blob in $image/blobs/sha256/*; do
        [ "$(sha256sum "$blob" | cut -d' ' -f1)" = "$(basename "$blob")" ] || fail "$blob does not have its digest"
      done
      manifest=$(jq -r '.manifests[0].digest' $image/index.json)
      config=$(jq -r .config.digest "$image/blobs/''${manifest/://}")
      layer=$(jq -r '.layers[0].digest' "$image/blobs/''${manifest/://}")
      [ "$(jq -r '.rootfs.diff_ids[0]' "$image/blobs/''${config/://}")" = "$layer" ] || fail "its configuration names another layer"
      [ "$(jq -r '.[0].Config' $image/manifest.json)" = "blobs/''${config/://}" ] || fail "manifest.json names another configuration"
      [ "$(jq -r .config.User "$image/blobs/''${config/://}")" = 65532:65532 ] || fail "its user is not 65532:65532"
      [ "$(jq -r '.config.Env[]' "$image/blobs/''${config/://}" | grep -cE '^OPENSSL_(arm|ia32)cap=~')" = 2 ] ||
        fail "its program would abort if the CPU gives no random numbers"
      if tar --numeric-owner -tvf "$image/blobs/''${layer/://}" | grep -v ' 0/0 .* 1970-01-01 00:00 '; then
        fail "some files have another owner or time"
      fi
      if tar -tvf "$image/blobs/''${layer/://}" | grep -Ev '^(-r--r--r--|-r-xr-xr-x|drwxr-xr-x|drwxrwxrwt|lrwxrwxrwx) '; then
        fail "some files are not readable for every user"
      fi
      if grep -rqaF /nix/store/ $image; then fail "it contains a path of Nix's store"; fi
      if grep -rqaE "$NIX_BUILD_TOP/(source|cargo-vendor-dir)" $image; then fail "it contains the build directory"; fi
      tar -xpf "$image/blobs/''${layer/://}" -C $image/files
      readelf -lW $image/files$program > $image/headers
      readelf -dW $image/files$program > $image/dynamic
      if grep -q INTERP $image/headers || grep -q NEEDED $image/dynamic; then fail "$program is not static"; fi
      grep -q 'GNU_RELRO' $image/headers || fail "$program can change its own tables"
      # For arm64, rustc cannot link a static program that is position-independent.
      if [ ${pkgs.stdenv.hostPlatform.go.GOARCH} = amd64 ]; then
        readelf -hW $image/files$program | grep -q 'DYN (' || fail "$program is loaded at a fixed address"
      fi
      if readelf -SW $image/files$program | grep -q '\.symtab'; then fail "$program is not stripped"; fi
    }
    ${each (name: "check ${name} ${packages."image-${name}"} ${toString limits.${name}} ${binaries.${name}}")}
    [ "$(readlink controller/files/usr/local/bin/docker-entrypoint.sh)" = /bin/kubernetes-vault ]
    for directory in tmp var/lib/kubernetes-vault; do
      [ "$(stat -c %a controller/files/$directory)" = 1777 ]
    done
    [ -d controller/files/kubernetes-vault ]
    echo 'layout, limits and programs of the images are right' > $out
  '';

  image-test = import ./image-test.nix {
    inherit pkgs compilers;
    images = map (name: {
      inherit name;
      archive = packages."image-${name}";
    }) images;
  };

  client = import ./client-check.nix {
    inherit pkgs;
    archive = packages.client-archive;
  };

  # deploy/ matches the command's output.
  manifests = pkgs.runCommand "manifests-check" { } ''
    cd ${
      import ./manifests.nix {
        inherit pkgs;
        inherit (packages) controller;
      }
    }
    find . -type f | while read -r file; do
      cmp "$file" "${
        builtins.path {
          name = "deploy";
          path = ../deploy;
        }
      }/$file"
    done
    echo 'deploy/ matches the output of the command' > $out
  '';

  # The compilers of `nix develop` work together: one package can hide the libraries of another.
  shell = pkgs.runCommandCC "shell-check" { nativeBuildInputs = compilers; } ''
    echo 'fn main() { println!("Rust") }' > hello.rs
    printf '%s\n' '#include <iostream>' 'int main() { std::cout << "C++" << std::endl; }' > hello.cc
    rustc -o rust hello.rs
    c++ -o cxx hello.cc
    ./rust > $out
    ./cxx >> $out
  '';
}
