# A file that differs between days. test-nix uses it to check that the second build has another date.
derivation {
  name = "dated";
  system = builtins.currentSystem;
  builder = "/bin/bash";
  args = [
    "-c"
    "/usr/bin/date +%F > $out"
  ];
}
