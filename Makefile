# `make demo` renders the example, and `make test` runs the tests. Both create their own environment and need no root.
# Before a change is merged, `make test` and `make test-all` must pass.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
JOBS ?= 4
LAB := $(BIN)/python -m etcd_renumber.rehearsal.kubeadm
# `make real` and `make chaos` leave out the cases that have passed. AFRESH=yes forgets the results. ONLY is pytest's -k.
SUITE = --suite=$@ --verbose $(if $(filter-out no,$(AFRESH)),--afresh) $(if $(ONLY),-k '$(ONLY)')

.PHONY: demo dist single-file lint test test-all test-programs test-old-programs coverage prerequisites chaos real bench cluster cluster-down
.NOTPARALLEL: # The packages must be installed before the environment is created.

demo: $(VENV)/tool
	@$(BIN)/etcd-renumber plan examples/three-masters/mapping.yaml | sed -n '1,2p; /^ *[0-9][0-9]*  /p'
	@$(BIN)/etcd-renumber render examples/three-masters/mapping.yaml -o out
	@printf '%s\n' '' 'Now read out/three-masters/RUNBOOK.md, or RUNBOOK.html beside it: the page that people sign.' \
	  'For your own cluster: $(BIN)/etcd-renumber init prod --from FILE, with a table or `etcdctl member list` in it.'

# Source archive, wheel and their SHA-256 sums: the build is reproducible.
DIST ?= dist
dist: $(VENV)/made
	rm -f $(DIST)/etcd_renumber-* $(DIST)/etcd-renumber-linux-*
	$(BIN)/python -m build --no-isolation --outdir $(DIST)
	cd $(DIST) && sha256sum etcd_renumber-* >SHA256SUMS

# Also an executable that needs no Python, and its licences. This needs micromamba and binutils.
single-file: dist
	$(BIN)/python -m single_file $(DIST)
	cd $(DIST) && sha256sum etcd-renumber-linux-* >>SHA256SUMS

# ruff, mypy, import-linter, shfmt, ShellCheck and the style rules. `make test` includes them.
lint: $(VENV)/made
	$(BIN)/pytest --numprocesses $(JOBS) tests/lint

# Linters, unit tests, and one change of each method on real etcd. These three are skipped, with the reason, without namespaces.
test: $(VENV)/made
	$(BIN)/pytest --numprocesses $(JOBS) --dist worksteal tests --ignore tests/e2e -m "smoke or not integration"

# One move and one recovery of a lab cluster, alone so that nothing slows them down. Then the tests on real etcd.
test-all: test-programs
	$(BIN)/pytest tests/e2e -m smoke
	$(BIN)/pytest --numprocesses $(JOBS) --dist load --maxschedchunk 1 tests/integration -m "not slow" --durations 10

# Downloads and builds what those tests run, so that no test waits for a compiler. The results are cached.
test-programs: prerequisites $(VENV)/ansible
	[ "$$(id -u)" != 0 ] || $(LAB) prepare --applications
	$(BIN)/python -m etcd_renumber.rehearsal.binaries.go_build etcd-3.6 etcd-3.7

# The coverage of the package, and the runbook commands that no test runs.
coverage: test-programs
	$(BIN)/pytest --numprocesses $(JOBS) --dist load --maxschedchunk 1 tests --ignore tests/e2e --cov

# Installs the programs that the tests need, as root on Debian. Otherwise it lists those that are missing.
prerequisites:
	@bash tests/prerequisites.sh all $(if $(wildcard $(VENV)/made),$(BIN)/python,$(PYTHON))

# The tests of the scripts, with bash 4.4 and OpenSSL 1.0.2. `make chaos` includes them.
test-old-programs: $(VENV)/made
	bash tests/old_programs.sh $(BIN)/pytest --numprocesses $(JOBS) tests/scripts

# Every kill point, and the topologies and variants that make test-all leaves out.
chaos: prerequisites $(VENV)/ansible
	$(BIN)/pytest --numprocesses $(JOBS) --dist load --maxschedchunk 1 $(SUITE)

# Every method and driver on lab clusters, one after another, as root. Some cases need the add-ons of docs/lab.md.
real: prerequisites $(VENV)/ansible
	$(BIN)/pytest $(SUITE)

# The benchmarks take more than an hour. One table: .venv/bin/python -m bench TABLE
bench: prerequisites $(VENV)/ansible
	$(BIN)/python -m bench

# The complete cluster in namespaces of this machine, as root. It runs until cluster-down. See docs/lab.md.
VERSION ?= 1.34.3
ENDPOINT ?= vip
WORKERS ?= 2
APPLICATIONS ?= no
cluster: $(VENV)/made
	@bash tests/prerequisites.sh lab $(BIN)/python
	$(LAB) up --version $(VERSION) --endpoint $(ENDPOINT) --workers $(WORKERS) $(if $(filter-out no,$(APPLICATIONS)),--applications)

cluster-down: $(VENV)/made
	$(LAB) down

# Installs only the tool, so that an operator whose cluster is down does not wait for the linters.
$(VENV)/tool: pyproject.toml
	@bash tests/prerequisites.sh environment $(PYTHON)
	@$(PYTHON) -m venv $(VENV)
	$(BIN)/pip install --quiet --editable .
	@touch $@

$(VENV)/made: $(VENV)/tool
	$(BIN)/pip install --quiet --editable '.[dev,rehearsal]'
	touch $@

$(VENV)/ansible: $(VENV)/made
	$(BIN)/pip install --quiet --editable '.[ansible]'
	touch $@
