# Publishes images and chart for a tag such as v1.2.3, and drafts a release: see CONTRIBUTING.md.
# Started by hand, it builds the release and keeps it as an artifact, but publishes nothing.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    # Compiles the images for x86-64 again, so that nothing from a cache is published.
    timeout-minutes: 180
    permissions:
      contents: write # the draft
      packages: write # images and chart
      id-token: write # the identity that signs
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
      KV_IMAGES_WITH: nix
      REGISTRY: ghcr.io/${{ github.repository }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # With the tags.
          fetch-depth: 0
          persist-credentials: false
      - uses: cachix/install-nix-action@630ae543ea3a38a9a4166f03376c02c50f408342 # v31.11.0
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: images-ARM64
          # Not in the clone, because a release needs a clean tree.
          path: ${{ runner.temp }}/arm64
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: client-mac
          path: ${{ runner.temp }}/arm64
      - run: release/build dist "$RUNNER_TEMP/arm64"
      - name: Keep a trial release
        if: github.event_name != 'push'
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release
          path: dist
          retention-days: 7
      - name: Publish and sign images and chart
        if: github.event_name == 'push'
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          release/publish dist >published
          release/sign published
          cat published dist/SHA256SUMS >subjects
          cp dist/kubernetes-vault-*.cdx.json sbom.json
      - name: Attest how everything was built
        if: github.event_name == 'push'
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: subjects
      - name: Attest what the images contain
        if: github.event_name == 'push'
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: published
          sbom-path: sbom.json
      - name: Draft the release
        if: github.event_name == 'push'
        run: |
          mv dist/NOTES.md notes.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file notes.md dist/*
