# Makes a draft release from a tag such as v1.2.0; see docs/development/releases.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Check that the tag is the version in pyproject.toml
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" pyproject.toml
      - name: Allow the check to create a network namespace
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: scripts/release
        env:
          CHROMIUM: google-chrome
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist/
          if-no-files-found: error

  arm-image:
    needs: build
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist/
      - name: Build the image from the same wheel
        working-directory: dist
        run: |
          image="incident-commander-${GITHUB_REF_NAME#v}-image-$(uname -m).tar"
          ../scripts/image --wheel ./*.whl --requirements requirements.txt --save "$image"
          gzip --fast "$image"
          sha256sum "$image.gz" >> SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist/
          overwrite: true

  # This is the only job that can write, and it runs no code of the project or its dependencies.
  publish:
    needs: arm-image
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" ./* --draft --verify-tag --title "Incident Commander ${GITHUB_REF_NAME#v}"
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
