name: test
on:
  push: {branches: [main]}
  pull_request:
jobs:
  test:
    runs-on: ubuntu-24.04
    strategy:
      matrix: {python: ["3.10", "3.11", "3.12", "3.13"]}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: {python-version: "${{ matrix.python }}"}
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 # else Ubuntu forbids the changes on real etcd
      - run: make test
  all:
    runs-on: ubuntu-24.04
    container: {image: "debian:12", options: --privileged --cgroupns=host}
    timeout-minutes: 90
    steps:
      - run: apt-get update && apt-get install -y git make python3
      - uses: actions/checkout@v4
      - run: .ci/run
