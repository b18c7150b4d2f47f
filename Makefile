# Run make check before a commit. A change is acceptable only if .ci/run passes too.

GO       ?= go
FUZZTIME ?= 10s
FUZZ     ?= .
BENCH    ?= .
PACKAGES ?= ./... github.com/kvorum/kvorum/client/...

# PREVIOUS is the commit of the previous release, which is the commit that made the newest fixtures.
FIXTURES  = jepsen-lite/testdata/formats
PREVIOUS ?= $(shell cat $$(ls -d $(FIXTURES)/v* | sort -V | tail -n 1)/commit)

GORELEASER ?= $(GO) run github.com/goreleaser/goreleaser/v2@v2.17.0

SEED     ?= 1
SEEDS    ?= +200
ONLY     ?=
TIME     ?= 60s
BUDGET   ?= 45s
SOAK     ?= 10m
SOAK_COMPOSE ?= 5m
OUTAGES  ?= 18m
RANDOM_TESTS = ./replica/controller ./internal/routertest ./internal/clienttest/random
DISKS     = disk,mixture,kill,pause,partition
NODISKS   = kill,pause,slow,restart,partition,link,proxy,router,mixture

.PHONY: release fixtures audit grow upgrade kvsim test-wasmtime test-sim-wasmtime jepsen soak jepsen-compose soak-compose outages sim campaign mutants random help check nightly wasm bench bench-keys bench-applications bench-failover microbench fuzz images nettools readable compose-v2-check build clean

help:
	@grep -E '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  make %-15s %s\n", $$1, $$2}'
	@echo "The Makefile describes the targets that are rarely needed."

build: ## all programs, into bin/
	$(GO) build -o bin/ ./cmd/...
	@if command -v cc >/dev/null; then $(MAKE) --no-print-directory kvsim; fi # the fast one, where there is a C compiler

# A commit without a tag gets a version that ends in -dev and its time. GoReleaser ignores a
# repository without a remote, so the recipe defines a remote in the environment.
release: ## archives and Debian packages, into dist/
	GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=remote.origin.url GIT_CONFIG_VALUE_0=. \
		$(GORELEASER) release --clean $(if $(shell git tag --points-at HEAD 'v*'),,--snapshot)

check: ## before a commit: gofmt, vet, golangci-lint, go test ./...
	.ci/run format vet lint
	$(GO) test ./...

nightly: ## the long forms of all tests (about 100 minutes; root)
	.ci/nightly

sim: ## one simulated run; SEED=42
	$(GO) run ./cmd/kvsim run --seed $(SEED)

# Wasmtime and its C headers come in a Go module, whose directory is known only after the download.
# Wasmtime produces the same traces as wazero, in half the time.
wasmtime = cd sim/wasmtime && $(GO) mod download github.com/bytecodealliance/wasmtime-go/v39 && CGO_CFLAGS="-O2 -I$$($(GO) list -m -f '{{.Dir}}' github.com/bytecodealliance/wasmtime-go/v39)/build/include" $(GO)

kvsim: ## a faster simulator, bin/kvsim (needs a C compiler)
	$(wasmtime) build -o ../../bin/ ./kvsim

test-wasmtime: # both engines must give the same runs, bit for bit (needs a C compiler)
	$(wasmtime) vet ./...
	$(wasmtime) test -tags integration ./... $(TESTFLAGS)

test-sim-wasmtime: # all tests of the package sim; Wasmtime runs their clusters (needs a C compiler)
	$(wasmtime) test -tags integration -overlay testdata/overlay.json -vet=off -timeout 20m $(TESTFLAGS) github.com/kvorum/kvorum/sim

campaign: kvsim ## run and record 200 new seeds; SEEDS=+1000
	bin/kvsim campaign --seeds $(SEEDS) --record --out kvsim-failing

mutants: kvsim ## check and record that mutants are killed (an hour or more); ONLY=name
	bin/kvsim mutants --only "$(ONLY)" --budget $(BUDGET) --record

random: ## the random tests of a shard, the routers and the client; TIME=5m for each
	KVORUM_TEST_TIME=$(TIME) $(GO) test -vet=off -count 1 -timeout 0 -run '^TestRandom(Shard|Routers|Client)$$' $(RANDOM_TESTS)

jepsen: ## faults on real processes; TIME=2m SEED=7
	$(GO) build -o bin/jepsen-lite ./cmd/jepsen-lite
	bin/jepsen-lite run --time $(TIME) --seed $(SEED) $(JEPSEN)

# Each of three or six shards gets a million keys of 100 bytes. With three replicas, this needs up to 8 GB of memory.
grow: ## what clients notice while a cluster changes (hours)
	$(GO) build -o bin/ ./cmd/kvorum ./cmd/jepsen-lite
	bin/jepsen-lite grow --kvorum bin/kvorum --keys 1000000 --clients 64 --many-clients 1024 --baseline 20s --runs 10 $(GROW)

fixtures: # keep data directories and a backup in the formats of a release; VERSION=v1.2.3
	@git diff --quiet HEAD -- '*.go' go.mod || { echo "commit first: the fixtures name the commit that made them"; exit 1; }
	$(GO) test -vet=off -tags integration,record -run '^TestRecordFormats$$' ./jepsen-lite -version '$(VERSION)'
	git rev-parse HEAD >$(FIXTURES)/$(VERSION)/commit

upgrade: ## open the fixtures, then a rolling upgrade under load; PREVIOUS=commit
	$(GO) test -vet=off -count 1 -tags integration -run '^TestFormatsOfAllReleasesAreRead$$' ./jepsen-lite
	rm -rf bin/previous && mkdir -p bin/previous/source && git archive -o bin/previous/source.tar $(PREVIOUS)
	tar -x -f bin/previous/source.tar -C bin/previous/source
	$(GO) build -C bin/previous/source -buildvcs=false -ldflags "-X main.builtFrom=$(PREVIOUS)" -o ../kvorum ./cmd/kvorum
	rm -rf bin/previous/source bin/previous/source.tar
	$(GO) build -o bin/ ./cmd/kvorum ./cmd/jepsen-lite
	bin/jepsen-lite grow --only upgrade --previous bin/previous/kvorum --kvorum bin/kvorum --baseline 12s $(GROW)

# The hour is divided into six runs, each on a new cluster, so that both the replay of the logs and
# the search can check each history completely. A failed run does not stop the other runs.
# jepsen-lite sum sets the exit code, and also fails if a run left no result.
soak: ## an hour of jepsen-lite; SOAK=1m for six minutes
	$(GO) build -o bin/ ./cmd/kvorum ./cmd/jepsen-lite
	@rm -rf jepsen-lite-soak; mkdir jepsen-lite-soak; for n in 1 2 3 4 5 6; do \
		case $$n in 3|6) nemesis=$(DISKS);; *) nemesis=$(NODISKS);; esac; \
		bin/jepsen-lite run --nemesis $$nemesis --time $(SOAK) --seed $$(($(SEED) + n - 1)) --kvorum bin/kvorum --out jepsen-lite-soak/$$n $(JEPSEN) || echo "run $$n: exit code $$?" >&2; \
	done; bin/jepsen-lite sum jepsen-lite-soak/1 jepsen-lite-soak/2 jepsen-lite-soak/3 jepsen-lite-soak/4 jepsen-lite-soak/5 jepsen-lite-soak/6

jepsen-compose: ## faults on containers
	$(GO) build -o bin/jepsen-lite ./cmd/jepsen-lite
	bin/jepsen-lite run --target compose --time $(TIME) --seed $(SEED) $(JEPSEN)

# Each of the three runs takes 5 minutes on a new deployment. The runs are short because snapshots
# truncate the logs of a shard after about 20,000 entries, and then only the search can check the history.
soak-compose: # a quarter of an hour of jepsen-lite in containers, in three runs; ends with one table (docker)
	$(GO) build -o bin/jepsen-lite ./cmd/jepsen-lite
	@rm -rf jepsen-lite-soak-compose; mkdir jepsen-lite-soak-compose; for n in 1 2 3; do \
		bin/jepsen-lite run --target compose --time $(SOAK_COMPOSE) --seed $$(($(SEED) + n - 1)) --out jepsen-lite-soak-compose/$$n $(JEPSEN) || echo "run $$n: exit code $$?" >&2; \
	done; bin/jepsen-lite sum jepsen-lite-soak-compose/1 jepsen-lite-soak-compose/2 jepsen-lite-soak-compose/3

# Each of the four runs uses a new cluster. The load is low, so that a busy machine does not distort the times.
# Each fault is injected 20 times, at leaders and at followers.
outages: # measure how long each single fault leaves a shard without service (72 minutes)
	$(GO) build -o bin/ ./cmd/kvorum ./cmd/jepsen-lite
	@rm -rf jepsen-lite-outages; mkdir jepsen-lite-outages; for n in 1 2 3 4; do \
		bin/jepsen-lite run --nemesis single --time $(OUTAGES) --seed $$(($(SEED) + n - 1)) --rate 60 --clients 12 --kvorum bin/kvorum --out jepsen-lite-outages/$$n $(JEPSEN) || echo "run $$n: exit code $$?" >&2; \
	done; bin/jepsen-lite sum jepsen-lite-outages/1 jepsen-lite-outages/2 jepsen-lite-outages/3 jepsen-lite-outages/4

wasm: # build and vet cmd/kvorum for GOOS=wasip1, as the simulator runs it
	$(GO) run ./internal/testkit/wasmbuild -vet -o bin/kvorum.wasm

bench: ## compare with etcd (25 minutes); QUICK=1 ONLY=regexp
	$(GO) build -C bench -o ../bin/bench .
	bin/bench $(if $(QUICK),--quick) --only '$(ONLY)' $(BENCHFLAGS)

bench-keys: # compare the latency with 10^5, 10^6 and 10^7 keys to that with 10^4 (minutes; memory for three replicas)
	$(MAKE) --no-print-directory bench ONLY=^keys-

bench-applications: # transactions against puts, a million keys that expire at once, 10,000 watchers (3 minutes)
	$(GO) test -run '^$$' -bench '^BenchmarkTransactionLatency$$' -benchtime 30x ./internal/node
	$(GO) test -run '^$$' -bench '^BenchmarkMassExpiry$$' -benchtime 1x ./internal/node
	$(GO) test -tags integration -run '^$$' -bench '^BenchmarkWatchersOverSockets$$' -benchtime 30x ./jepsen-lite

bench-failover: # the slowest write after a leader is killed or frozen, and the delay of a watch (2 minutes)
	$(GO) test -tags integration -run '^$$' -bench '^Benchmark(Failover|WatchAtAFollower)$$' -benchtime 11x ./jepsen-lite

microbench: ## the Go benchmarks; BENCH=regexp
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem $(PACKAGES)

fuzz: ## each fuzz target; FUZZTIME=10s FUZZ=regexp
	@failed=; for package in $$($(GO) list -f '{{.Dir}}' $(PACKAGES)); do \
		grep -qs '^func Fuzz' $$package/*_test.go || continue; \
		tests=$$($(GO) test -C $$package -vet=off -list '$(FUZZ)') || failed="$$failed $$package"; \
		for target in $$(echo "$$tests" | grep '^Fuzz'); do \
			echo "$$package $$target"; \
			$(GO) test -C $$package -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) || failed="$$failed $$target"; \
		done; \
	done; [ -z "$$failed" ] || { echo "failed:$$failed"; exit 1; }

audit: ## vulnerabilities and licences (needs the network)
	$(GO) run github.com/google/go-licenses/v2@v2.0.1 report ./cmd/kvorum
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

images: readable ## the base images for docker-compose.yml
	@deploy/images/make.sh $(IMAGES)

nettools: # the image with which jepsen-lite cuts the network of containers, made from Debian packages
	@deploy/images/nettools.sh

# Files that docker-compose.yml mounts keep their owner and mode in the container, where other users read them.
readable: # fail if containers could not read what they mount (a clone under umask 077)
	@unreadable=$$(find haproxy deploy/observe ! -perm -004 -o -type d ! -perm -001); if [ -n "$$unreadable" ]; then \
		echo "containers mount these files and run as other users, who may not read them:"; echo "$$unreadable"; \
		echo "let them: chmod -R a+rX haproxy deploy/observe"; exit 1; fi

compose-v2-check: # docker-compose.yml read and run by docker compose v2, built from its Go module (minutes)
	deploy/compose-v2-check.sh

clean:
	rm -rf bin dist
