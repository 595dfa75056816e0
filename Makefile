# The two commands of the README are up and test; help lists the rest.
SHELL := bash
GO ?= go
# As the bundle is built, so that muster, its tests and the bundle share what is compiled.
export CGO_ENABLED = 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace
# mkfs.ext4 and others are not in the PATH of ordinary users, which su and sudo may keep.
export PATH := $(PATH):/usr/sbin:/sbin
BIN := bin
CACHE ?= $(if $(XDG_CACHE_HOME),$(XDG_CACHE_HOME),$(HOME)/.cache)/muster
LAB ?= demo
KERNEL ?= small
$(if $(filter small full,$(KERNEL)),,$(error KERNEL is "$(KERNEL)": write small or full))
LABDIR = $(if $(XDG_STATE_HOME),$(XDG_STATE_HOME),$(HOME)/.local/state)/muster/lab/$(LAB)
GOTEST = $(GO) run gotest.tools/gotestsum@v1.13.0 --format pkgname --format-hide-empty-pkg --
# For commands that only compile: the compiler spends much of its time collecting garbage.
COMPILE = GOGC=400 GOMEMLIMIT=2GiB $(GO)
RELEASED := 9fac7d36
TAGS := grpcnotrace,apiserver,browser,clients,emulated,former,kernel,peers,qemu,soak,vm
GOLANGCI := $(CACHE)/tools/golangci-lint-2.15.0

# Both lie in the lab's own folder and leave with it: your kubeconfig is not
# touched.
up down: export MUSTER_INVENTORY = $(LABDIR)/inventory.yaml
up down: export KUBECONFIG = $(LABDIR)/kubeconfig

.PHONY: help
help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 18

.PHONY: up
up: tools $(BIN)/muster ## a cluster of three virtual machines on this computer
	@$(MAKE) --no-print-directory -j2 up-machines up-bundle
	$(BIN)/muster bundle extract kubectl --to $(BIN)
	$(BIN)/muster init
	$(BIN)/muster sample
	@echo
	$(BIN)/kubectl get nodes
	@printf '%s\n' '' 'The cluster is yours. Try:' \
	  '  export KUBECONFIG=$(LABDIR)/kubeconfig' \
	  '  export MUSTER_INVENTORY=$(LABDIR)/inventory.yaml' \
	  '  $(BIN)/kubectl get pods -A -o wide' \
	  '  $(BIN)/muster status' \
	  '  $(BIN)/muster lab ssh --name $(LAB) w-1 -- curl -s http://10.77.0.11:30080/hostname' \
	  '  make down$(if $(filter-out demo,$(LAB)), LAB=$(LAB))'

# Side by side, as each downloads, unpacks and links on one core. The kernel's make
# must not inherit the two jobs of this one.
.PHONY: up-machines up-bundle
up-machines:
	MAKEFLAGS= $(BIN)/muster lab up --name $(LAB) $(if $(filter small,$(KERNEL)),--small-kernel)
up-bundle:
	$(BIN)/muster bundle build --download

.PHONY: down
down: $(BIN)/muster ## remove the machines of make up
	$(BIN)/muster lab down --name $(LAB)

vagrant: export MUSTER_INVENTORY = $(CURDIR)/e2e/vagrant/muster.yaml
vagrant: export KUBECONFIG = $(CURDIR)/e2e/vagrant/kubeconfig

.PHONY: vagrant
vagrant: NEEDS = bundle
vagrant: tools $(BIN)/muster ## a cluster on machines of Vagrant; BOX, CONTROL_PLANES and WORKERS choose them
	e2e/vagrant/machines.sh $(BIN)/muster "$$MUSTER_INVENTORY"
	$(BIN)/muster bundle build --download
	$(BIN)/muster bundle extract kubectl --to $(BIN)
	$(BIN)/muster init
	$(BIN)/muster sample
	@printf '%s\n' '' 'The cluster is yours. Try:' "  export KUBECONFIG=$$KUBECONFIG MUSTER_INVENTORY=$$MUSTER_INVENTORY" \
	  '  $(BIN)/kubectl get pods -A -o wide'

# The tools of the benchmarks import all of client-go, which only make e2e has compiled.
UNIT = $$($(GO) list ./... | grep -v /e2e/bench)

.PHONY: test unit
unit: test
test: has-go ## the tests that need only Go
	@echo 'Left to make e2e: virtual machines, the real API server, oracles, e2e/bench.'
	@$(COMPILE) list -deps -test -export $(UNIT) >/dev/null
	@$(GOTEST) -vet=off $(UNIT)

.PHONY: vet
vet: ## go vet with all build tags, and the build for macOS
	$(COMPILE) vet -tags $(TAGS) ./...
	$(COMPILE) vet -tags grpcnotrace,vm ./e2e/scenarios
	GOOS=darwin $(COMPILE) build -o /dev/null ./cmd/muster

# Modules of their own: they import k8s.io/kubernetes. -mod=mod lets them follow
# the versions of the main module.
.PHONY: oracle
oracle: ## the proxier against kube-proxy's tests, configuration against the API server's and containerd's code
	cd internal/daemon/proxier/oracle && $(COMPILE) test -mod=mod ./...
	cd templates/oracle && $(COMPILE) test -mod=mod ./...
	cd internal/bundle/modules/containerd && $(COMPILE) test .
	cd internal/bundle/modules/distribution && $(COMPILE) test .
	cd internal/bundle/modules/cert-manager && $(COMPILE) test .
	for m in internal/bundle/modules/kubernetes-*; do (cd $$m && $(COMPILE) test github.com/muster-project/muster/bundle/modules/kubernetes/fields) || exit; done

# Prometheus takes minutes to compile.
.PHONY: monitoring
monitoring: ## the programs of the add-on monitoring: each alert rule, and what Alertmanager makes of its configuration
	for m in alertmanager node-exporter prometheus; do (cd internal/bundle/modules/$$m && $(GO) test ./...) || exit; done

.PHONY: browser
browser: NEEDS = browser
browser: tools ## the pages of muster ui in Chromium; MUSTER_TEST_SCREENSHOTS=DIRECTORY keeps pictures of them
	$(GO) test -tags grpcnotrace,browser -count 1 -run ^TestBrowser ./cmd/internal/ui

# helm and k9s take minutes to compile.
.PHONY: clients
clients: tools ## build crictl, helm and k9s, and use each with a cluster on a virtual machine
	$(GO) test -tags grpcnotrace,vm,clients -count 1 -timeout 2h -v -run TestClients ./e2e/scenarios

# make e2e builds the newest version of Kubernetes only.
.PHONY: releases
releases: NEEDS = bundle
releases: tools $(BIN)/muster ## build every supported version of Kubernetes; its programs read what muster writes for them
	set -e; for module in internal/bundle/modules/kubernetes-*; do \
	  version=$$(sed -n 's/^\tk8s\.io\/kubernetes v\([0-9.]*\).*/\1/p' $$module/go.mod); \
	  $(BIN)/muster bundle build --kubernetes $$version; \
	  (cd $$module && $(GO) test -vet=off github.com/muster-project/muster/bundle/modules/kubernetes/...); \
	done

.PHONY: race
race: NEEDS = bundle unit
race: export CGO_ENABLED = 1
# Each program would sleep for a second at its end, and the tests of the shim start thousands.
race: export GORACE = atexit_sleep_ms=0
race: tools ## unit tests with the race detector
	$(GO) test -race ./internal/agent/... ./internal/hostconn/... ./plan/... ./internal/daemon/proxier/... ./remote/... ./internal/daemon/reconciler/... ./internal/daemon/renewal/... ./internal/kube/kubeconfig/... ./internal/daemon/shim/... ./cmd/internal/ui/...

.PHONY: e2e
e2e: NEEDS = lab bundle $(if $(MUSTER_E2E_ALL),emulator scenarios vagrant)
e2e: tools apiserver oracle ## the real API server, the oracles, and the life of a cluster on virtual machines
	$(GOTEST) -vet=off ./e2e/bench/...
	$(GO) run ./e2e/verify -results $(BIN)/verify/e2e.csv $(if $(MUSTER_E2E_ALL),-release,-run '^Test(Life|ShortCampaign|ProxierOnRealKernel)$$')

.PHONY: apiserver
apiserver: $(BIN)/muster ## steps against the bundle's API server, as plain processes; only the tests of volumes need root
	$(BIN)/muster bundle build
	$(BIN)/muster bundle build --only helm,restic
	$(GOTEST) -vet=off -tags grpcnotrace,apiserver -count 1 ./e2e/apiserver

.PHONY: certify
certify: NEEDS = bundle
certify: tools ## the life of a cluster on the bare machines of INVENTORY=FILE: reboots, installs and resets them
	@test -f "$$INVENTORY" || { echo "no inventory file$${INVENTORY:+ $$INVENTORY}: run make certify INVENTORY=FILE" >&2; exit 2; }
	$(GO) test -tags grpcnotrace,vm -count 1 -timeout 0 -v -run '^TestLife$$' ./e2e/scenarios -inventory "$$(realpath --no-symlinks "$$INVENTORY")"

# Fills the cache, so that no scenario compiles beside the machines of another.
PRECOMPILE = $(BIN)/muster bundle build --addons all --group client,peer --out $(BIN)/verify/bundle

.PHONY: verify
verify: NEEDS = lab bundle scenarios $(if $(RELEASE)$(findstring Vagrant,$(RUN)),vagrant) $(if $(RELEASE)$(RUN),emulator)
verify: tools $(BIN)/muster ## the scenarios whose inputs have changed; RUN=PATTERN, SINCE=COMMIT, RELEASE=1
	$(BIN)/muster bundle build
	$(if $(RUN)$(SINCE),,$(PRECOMPILE))
	$(GO) run ./e2e/verify -continue -run '$(RUN)' -since '$(SINCE)' $(if $(RELEASE),-release)

# 40 Services that come, go and change take every kind of operation several
# times; with the 300 of `make e2e` it would be hours.
.PHONY: soak
soak: tools $(BIN)/muster ## kill the proxier after every operation, a thousand workers of the shim, and containerd under 100 pods: two hours
	MUSTER_TEST_KILLS=1000 MUSTER_TEST_EXECS=20000 $(GO) test -count 1 -timeout 2h -v -run 'Killed|Leave' ./internal/daemon/shim/suite
	$(BIN)/muster bundle build
	$(GO) test -tags grpcnotrace,vm,soak -count 1 -timeout 1h -v -run HundredPods ./e2e/scenarios
	MUSTER_TEST_RUN=KilledAfterAnyOperation MUSTER_TEST_SERVICES=40 MUSTER_TEST_POSITIONS=all \
	  $(GO) test -tags grpcnotrace,vm -count 1 -timeout 10h -v -run OnRealKernel ./e2e/kernel

# Each process has one seed at a time, which takes two seconds of a core.
SEEDS ?= 2000
.PHONY: faults
faults: ## install, change and reset a fake fleet with the faults of SEEDS seeds: 35 minutes on two cores
	$(GO) test -c -o $(BIN)/faults.test ./e2e/faults
	seq 1 100 $(SEEDS) | xargs -P $$(nproc) -I FIRST $(BIN)/faults.test -test.timeout 1h -seed FIRST -seeds 100

.PHONY: kernels
kernels: NEEDS = lab emulator
kernels: tools ## the proxier's kernel tests on Debian's own kernel, emulated: minutes
	$(GO) test -tags grpcnotrace,vm,emulated -count 1 -timeout 2h -v -run OnDebiansKernel ./e2e/kernel

.PHONY: takeover
takeover: tools ## take over from a real kube-proxy: compiles it
	$(GO) test -tags grpcnotrace,vm,peers -count 1 -timeout 1h -v -run Takeover ./e2e/kernel

.PHONY: bench
bench: NEEDS = lab bundle ansible scenarios
bench: tools $(BIN)/muster ## the numbers of docs/development/benchmarks.md
	$(GO) run ./e2e/bench -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/outages -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/upgrade -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/daily -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/move -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/pools -out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/fleet --out docs/development/benchmarks.md
	$(GO) run ./e2e/bench/fleet --growth --out docs/development/benchmarks.md
	$(GO) test -run NONE -bench . -timeout 0 ./e2e/bench/sweep
	$(GO) run ./e2e/bench/proxier -out docs/development/benchmarks.md
	$(BIN)/muster bundle extract runc containerd-shim-runc-v2 --to $(BIN)/peers
	$(GO) run ./e2e/bench/shim -programs $(BIN)/peers -out docs/development/benchmarks.md

.PHONY: conformance
conformance: tools ## upstream's [Conformance] and network specs: docs/development/conformance.md
	$(GO) run ./e2e/conformance -out docs/development/conformance.md

.PHONY: shim-conformance
shim-conformance: NEEDS = lab bundle containers
shim-conformance: tools $(BIN)/muster ## containerd's own tests of shims: docs/development/shim-conformance.md
	$(BIN)/muster bundle build
	$(BIN)/muster bundle extract containerd containerd-shim-runc-v2 runc --to $(BIN)
	$(GO) run ./e2e/conformance/shim -out docs/development/shim-conformance.md
	$(GO) run ./e2e/conformance/shim -lab -only client -out docs/development/shim-conformance.md
	$(GO) run ./e2e/conformance/shim -lab -only cri -run 'Cgroup|OOM|UpdateContainer|ContainerStats$$|PodSandboxStats|PidNamespace|PodUserNS' -out docs/development/shim-conformance.md

# The server is a module of its own: its dependencies are many.
.PHONY: s3
s3: ## copies of backups on a real S3 server
	cd internal/backupcopy/target/s3server && $(GO) build -o $(abspath $(BIN))/versitygw github.com/versity/versitygw/cmd/versitygw
	MUSTER_TEST_S3_SERVER=$(abspath $(BIN))/versitygw $(GO) test -count 1 -v -run RealS3 ./internal/backupcopy/target

# The former program is that of a commit with the minor version of etcd before.
.PHONY: etcd-versions
etcd-versions: commit-11907cf ## members of etcd change to the next minor version and back
	rm -rf $(BIN)/.former && mkdir -p $(BIN)/.former && git archive 11907cf | tar -x -C $(BIN)/.former
	cd $(BIN)/.former && $(GO) build -o ../muster-etcd-former ./cmd/muster-etcd
	rm -rf $(BIN)/.former
	$(GO) build -o $(BIN)/muster-etcd ./cmd/muster-etcd
	MUSTER_TEST_FORMER_ETCD=$(abspath $(BIN))/muster-etcd-former MUSTER_TEST_CURRENT_ETCD=$(abspath $(BIN))/muster-etcd \
		$(GO) test -tags grpcnotrace,former -count 1 -timeout 30m -run Former ./internal/daemon/etcd/member

.PHONY: arm64
arm64: NEEDS = bundle arm64
arm64: tools ## programs for hosts with arm64, started in an emulator
	$(GO) test -tags grpcnotrace,qemu -count 1 -timeout 30m -v -run ForARM64 ./internal/bundle/build

.PHONY: release
release reproducible: NEEDS = bundle arm64 release
release: tools ## what users download, in dist/; VERSION=0.1.0 sets the version
	release/build.sh dist

.PHONY: release-key
release-key: ## create the key that signs releases
	release/key.sh

.PHONY: reproducible
reproducible: tools ## build the release twice, in two directories, and compare the files
	release/reproducible.sh

.PHONY: checksums
checksums: ## record the checksums of the projects' release files, which a release needs
	$(GO) run ./cmd/internal/checksums

.PHONY: outdated
outdated: ## newer releases and known vulnerabilities of what is pinned; go doc ./internal/bundle/build says how to raise it
	@$(GO) run ./cmd/internal/outdated

# With its default limit git takes many moved files for new ones.
.PHONY: lint
lint: commit-$(RELEASED) $(GOLANGCI) ## the linter, with .golangci.yml, on the code that is newer than commit 9fac7d36
	GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=diff.renameLimit GIT_CONFIG_VALUE_0=0 $(GOLANGCI) run --new-from-rev $(RELEASED) --build-tags $(TAGS) ./...

$(GOLANGCI):
	mkdir -p $(@D)
	GOBIN=$(@D) $(COMPILE) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
	mv $(@D)/golangci-lint $@

.PHONY: $(BIN)/muster
$(BIN)/muster: has-go
	$(COMPILE) build -o $@ ./cmd/muster

# Checks this computer, and installs packages. cmd/internal/prerequisites has the groups.
NEEDS = lab bundle
.PHONY: tools
tools: has-go
	@echo 'Checking this computer.'
	@$(COMPILE) build -o $(BIN)/prerequisites ./cmd/internal/prerequisites
	@$(BIN)/prerequisites $(NEEDS)

.PHONY: has-go
has-go:
	@command -v $(GO) >/dev/null || { printf '%s\n' 'Go is not in PATH: install Go 1.26 or newer (https://go.dev/dl).' \
	  'With sudo, keep your PATH: sudo env PATH="$$PATH" make $(MAKECMDGOALS)' >&2; exit 2; }

commit-%:
	@git cat-file -e $* 2>/dev/null || { echo 'This target needs commit $*: run it in a clone with the whole history.' >&2; exit 2; }
