# Builds the files of a tag, and attaches them to a draft release.
name: release
on:
  push: {tags: ["*"]}
permissions: {contents: read}
jobs:
  build:
    strategy:
      matrix: {runner: [ubuntu-24.04, ubuntu-24.04-arm]}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: make single-file
      - run: |
          program=dist/etcd-renumber-linux-$(uname -m)
          "$program" render examples/three-masters -o "$RUNNER_TEMP/out"
          diff -r out/three-masters "$RUNNER_TEMP/out/three-masters"
      - uses: actions/upload-artifact@v4
        with: {name: "${{ matrix.runner }}", path: dist/etcd*}
  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions: {contents: write}
    steps:
      - uses: actions/download-artifact@v4
      - run: |
          cp ubuntu-24.04/* ubuntu-24.04-arm/etcd-renumber-linux-* .
          sha256sum etcd* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --notes 'See CHANGELOG.md.' etcd* SHA256SUMS
        env: {GH_TOKEN: "${{ github.token }}"}
