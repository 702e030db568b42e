name: Prepare for cargo and the testbed
description: Restores the crates, the servers and the build directory, and allows user namespaces.
runs:
  using: composite
  steps:
    - shell: bash
      run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
    # Only the gate saves the cache. It builds everything, and a repository has room for few caches of this size.
    - if: github.job == 'gate'
      uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          ~/.cache/kubernetes-vault
          ~/.cargo/registry
          target/debug
        key: cargo-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml', 'tests/testbed/servers/versions.tsv') }}
        restore-keys: cargo-
    - if: github.job != 'gate'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          ~/.cache/kubernetes-vault
          ~/.cargo/registry
          target/debug
        key: cargo-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml', 'tests/testbed/servers/versions.tsv') }}
        restore-keys: cargo-
