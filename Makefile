# Two commands matter: `make demo` shows what the tool makes, `make test` proves it. Both make their own environment and
# need no root. Everything that has to pass before a change goes in: `make test`, then `make test-all`.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
JOBS ?= 4

.PHONY: demo dist test test-all prerequisites chaos real bench cluster cluster-down
.NOTPARALLEL: # packages first, then the environment, then what runs in it

demo: $(VENV)/tool
	@$(BIN)/etcd-renumber plan examples/three-masters/mapping.yaml | sed '/^members /,$$d'
	@$(BIN)/etcd-renumber render examples/three-masters/mapping.yaml -o out
	@printf '%s\n' '' 'Now read out/three-masters/RUNBOOK.md, or RUNBOOK.html beside it: the page that people sign.' \
	  'For your own cluster: $(BIN)/etcd-renumber init prod --from FILE, with a table or `etcdctl member list` in it.'

# Source archive, wheel and their SHA-256 sums: the same files make the same bytes.
DIST ?= dist
dist: $(VENV)/made
	rm -f $(DIST)/etcd_renumber-*
	$(BIN)/python -m build --no-isolation --outdir $(DIST)
	cd $(DIST) && sha256sum etcd_renumber-* >SHA256SUMS

# Linters, unit tests, and one change of each method on real etcd: that is left out, with the reason, where it cannot be.
test: $(VENV)/made
	$(BIN)/pytest --numprocesses $(JOBS) --dist worksteal -m "quick or proof" --cov --cov-report=

# Two real control planes, one after another and alone: nothing beside them makes them slow. Then everything else that is not in
# `make test`, and at its end how much of the package the processes of both have run, and how many commands of the runbooks not.
test-all: prerequisites $(VENV)/ansible
	$(BIN)/pytest -m sample
	$(BIN)/pytest --numprocesses $(JOBS) --dist load --maxschedchunk 1 -m full --cov --cov-append

# What these tests need beside make. As root on Debian it is installed, else one message names all that is missing.
prerequisites:
	@bash tests/prerequisites.sh all $(if $(wildcard $(VENV)/made),$(BIN)/python,$(PYTHON))

# Every kill point, and shapes that make test-all leaves out: some hours on two cores.
chaos: prerequisites $(VENV)/ansible
	$(BIN)/pytest --numprocesses $(JOBS) --dist load --maxschedchunk 1 -m chaos

# Whole control planes, one after another, as root. VERSIONS='1.37.2 1.24.3' names a new and an old Kubernetes.
real: prerequisites $(VENV)/ansible
	@bash tests/prerequisites.sh real $(BIN)/python
	$(BIN)/pytest -m "real or sample"

# Figures, side by side in one run: more than an hour. One table: .venv/bin/python -m bench TABLE
bench: prerequisites $(VENV)/ansible
	$(BIN)/python -m bench

# A real control plane in namespaces of this machine, as root: kept until cluster-down. ENDPOINT is lb, dns or none.
VERSION ?= 1.34.3
ENDPOINT ?= lb
cluster: $(VENV)/made
	$(BIN)/python -m etcd_renumber_rehearsal.kubeadm up --version $(VERSION) --endpoint $(ENDPOINT)

cluster-down: $(VENV)/made
	$(BIN)/python -m etcd_renumber_rehearsal.kubeadm down

# The tool alone: whoever has a cluster that is down does not wait for linters.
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
