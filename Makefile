# Every target is one or two commands that can be typed by hand.
SHIM    := cmd/muster/embedded/muster-shim
NET     := cmd/muster/embedded/muster-net
COMMIT  := $(shell git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
LDFLAGS := -s -w -X main.commit=$(COMMIT)
# Packages that start no goroutines. The race detector would find nothing in them and take ten times as long.
NO_RACE := ./deploy/layering ./node/frameworks/placement ./node/frameworks/simulation ./offers ./offers/allocator \
	./offers/mesos ./offers/resource ./telemetry/estimate ./telemetry/qos ./telemetry/replay \
	./node/frameworks/kubernetes/simulation ./deploy/e2e/routes
# Build tags of the tests that have targets of their own.
TEST_TAGS     = conformance,csidrivers,kubernetes,release,sharing,spark,yarn
PACKAGES      = $(patsubst muster/%,./%,$(shell go list ./...))
LONG_PACKAGES = $(patsubst %/,%,$(sort $(dir $(shell grep -lE '^func Test\w+_Long\b' $(wildcard $(PACKAGES:=/*_test.go))))))

.PHONY: all build muster install dist cli package package-arm64 clients java spark \
	test test-long test-vm test-csi test-service test-host test-spark test-yarn test-sharing \
	test-kubernetes test-kubernetes-policy test-kubernetes-everyday test-kubernetes-scenarios test-kubernetes-vm \
	faults faults-cluster faults-volumes simulate faults-data release-check lint demo up down bench generate deps clean

all: build

# Builds bin/muster, which embeds the shim and muster-net.
muster: deps
	CGO_ENABLED=1 go build -tags "netgo osusergo runc_nocriu" -trimpath -ldflags '-s -w -extldflags "-static"' -o $(SHIM) ./cmd/muster-shim
	CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags '-s -w' -o $(NET) ./cmd/muster-net
	CGO_ENABLED=0 go build -trimpath -ldflags '$(LDFLAGS)' -o bin/muster ./cmd/muster

# Builds bin/muster, and bin/libmesos.so for Java frameworks.
build: muster
	CGO_ENABLED=1 CGO_CFLAGS='-O2 -include $(CURDIR)/cmd/libmesos/glibc.h' go build -buildmode=c-shared -tags "netgo osusergo" -trimpath -ldflags '-s -w -extldflags -Wl,-soname,libmesos.so,-z,relro,-z,now' -o bin/libmesos.so ./cmd/libmesos

# Installs below PREFIX [/usr/local]. It builds only if Go is on the PATH, which it often is not under sudo.
install:
	@if command -v go >/dev/null; then $(MAKE) build; fi
	deploy/install.sh

# bin/dist: release tarballs for amd64 and arm64, with checksums. make dist ARCH=amd64 builds one.
dist:
	deploy/dist.sh $(ARCH)

# Builds the CLI for another system, as in: make cli GOOS=darwin GOARCH=arm64
CLI_DIR ?= bin/cli
cli:
	CGO_ENABLED=0 go build -trimpath -ldflags '$(LDFLAGS)' -o '$(CLI_DIR)/' ./cmd/muster

# Installs or lists the system packages that the build and the tests need.
deps:
	@deploy/deps.sh

# Builds the third-party clients for the tests, and fetches promtool for testing the alert rules.
clients:
	go -C deploy/e2e/clients build -o ../../../bin/clients/ tool
	deploy/observability/promtool.sh

# Installs Spark and the Java test frameworks into bin, once (400 MB).
java:
	@deploy/deps.sh java
	@deploy/e2e/java/install.sh

# Builds bin/muster-spark.jar, the cluster manager for the Spark 4 in SPARK_HOME [the installed pyspark].
spark:
	cmd/spark/build.sh bin/muster-spark.jar

# run-tests tests the packages $(2) with the flags $(1): with the race detector where they use goroutines, and
# deploy/e2e last, by itself. Build flags match those of make build or make lint, which also runs vet. GORACE disables
# the race detector's one-second wait at process exit.
define run-tests
CGO_ENABLED=0 go test -trimpath -vet=off -count=1 $(1) $(filter $(NO_RACE),$(2))
GORACE=atexit_sleep_ms=0 go run ./deploy/racetest -vet=off -count=1 -timeout=30m $(1) $(filter-out $(NO_RACE) ./deploy/e2e,$(2))
CGO_ENABLED=0 go test -trimpath -vet=off -count=1 -timeout=45m $(1) ./deploy/e2e
endef

# Runs all tests except those whose names end in _Long.
test: muster clients
	@deploy/deps.sh test
	$(call run-tests,-skip='_Long$$',$(PACKAGES))

# Runs the tests that make test leaves out: long scenarios, and those that need Java, a browser or a database.
test-long: build clients java
	@deploy/deps.sh test-long
	@if command -v micromamba >/dev/null; then deploy/e2e/kubernetes/install.sh; fi
	$(call run-tests,-run='_Long$$',$(LONG_PACKAGES))

# Runs the container and telemetry tests in a qemu VM that has only cgroup v2, and then the offline shop (VM=shop).
test-vm:
	$(if $(filter shop,$(VM)),,deploy/vm/run.sh '$(VM)')
	$(if $(filter shop,$(or $(VM),shop)),deploy/vm/shop.sh)

# Runs real CSI drivers: make test-csi HOSTPATH=/path/to/hostpathplugin MOCK=/path/to/mock-driver. See deploy/docs/contributing.md.
test-csi: build
	HOSTPATH='$(HOSTPATH)' MOCK='$(MOCK)' go test -count=1 -tags csidrivers -run CSIDriver ./deploy/e2e

# Runs the Kubernetes conformance suite on three simulated machines, or a part of it: make test-kubernetes FOCUS=DNS.
# CONFORMANCE='-procs 4 -keep' sets the concurrency and keeps the cluster. The report is in bin/conformance-report.
test-kubernetes: SUITE = Conformance
# Runs Kubernetes's NetworkPolicy tests in the same way, on a secured cluster. The report is in bin/network-policy-report.
test-kubernetes-policy: SUITE = NetworkPolicy
# Runs its other tests of everyday features, on muster and on plain Kubernetes. The reports are in bin/everyday*-report.
test-kubernetes-everyday: SUITE = Everyday
test-kubernetes test-kubernetes-policy test-kubernetes-everyday: muster
	@deploy/deps.sh kubernetes && deploy/e2e/kubernetes/install-conformance.sh
	CGO_ENABLED=0 go test -trimpath -vet=off -count=1 -timeout 0 -v -tags conformance ./deploy/e2e/kubernetes/conformance \
		-run '^Test$(SUITE)$$' -focus '$(or $(FOCUS),.)' $(CONFORMANCE)

# Runs the Kubernetes scenarios that are too slow for make test-long, or one: make test-kubernetes-scenarios RUN=Node.
test-kubernetes-scenarios: muster
	@deploy/e2e/kubernetes/install-metrics-server.sh
	CGO_ENABLED=0 go test -trimpath -vet=off -count=1 -timeout 3h -v -tags kubernetes -run '^TestKubernetes$(RUN)' ./deploy/e2e

# Runs Kubernetes pods in a qemu VM that has only cgroup v2.
test-kubernetes-vm: muster
	deploy/vm/kubernetes.sh

# Runs the YARN example on three simulated machines, and scales it up and down during a MapReduce job.
test-yarn: muster
	@deploy/deps.sh java && deploy/deps.sh data && deploy/faults/data/install.sh hadoop
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout=30m -tags yarn -run '^TestYARN' ./deploy/e2e

# Tests the cluster manager with a release of pyspark (500 MB): make test-spark PYSPARK=4.0.1.
PYSPARK ?= 4.3.0
test-spark test-sharing: export SPARK_HOME = $(CURDIR)/bin/spark-$(PYSPARK)/pyspark
test-spark: muster bin/spark-$(PYSPARK)
	$(MAKE) spark
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout=30m -tags spark -run TestSpark4 ./deploy/e2e

# Runs Kubernetes, Spark and YARN together on three simulated machines: weights, a late guarantee and a killed leader.
test-sharing: muster bin/spark-$(PYSPARK)
	@deploy/e2e/kubernetes/install.sh && deploy/deps.sh data && deploy/faults/data/install.sh hadoop && $(MAKE) spark
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout=45m -v -tags sharing -run TestSharingBetween ./deploy/e2e

bin/spark-%:
	@deploy/deps.sh java
	python3 -m pip install -q --no-compile --target $@ pyspark==$*

# Tests the Debian package with systemd in qemu, from installation to removal.
test-service:
	deploy/vm/service.sh

# Restarts network managers, firewalls and Docker under running services, in qemu. STEPS selects some steps.
test-host:
	deploy/vm/host.sh $(STEPS)

# Runs both fault runs, or only the one whose flags are given.
faults: $(or $(if $(FAULTS),faults-cluster )$(if $(VOLUMES),faults-volumes),faults-cluster faults-volumes)

# Runs a cluster under kills, partitions, full disks and upgrades: make faults FAULTS='--seed 7 --duration 10m'.
faults-cluster: build
	go run ./deploy/faults $(FAULTS)

# Checks that no acknowledged write is lost under operator actions and faults: make faults VOLUMES='--duration 2h'.
faults-volumes: muster
	@deploy/deps.sh faults && deploy/faults/volumes/install.sh
	CGO_ENABLED=0 go run -trimpath ./deploy/faults/volumes $(VOLUMES)

# The built-in schedulers under 100,000 random histories, in about 40 minutes: make simulate SIMULATE='-histories 5000'.
simulate:
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout 0 -v ./node/frameworks/simulation -run Histories -histories 100000 $(SIMULATE)
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout 0 ./node/frameworks/kubernetes/simulation -run RandomHistories -histories 2000

# Runs Kafka or Hadoop as services while killing them: make faults-data DATA='--duration 10m kafka'.
faults-data: build
	@deploy/deps.sh data
	go run ./deploy/faults/data $(DATA)

# Runs everything that CI leaves out, and resumes where it stopped. ONLY selects steps: make release-check ONLY=spark.
release-check:
	CGO_ENABLED=0 go run -trimpath ./deploy/release/check --only '$(ONLY)'

# Uses -race, like the tests, so that both share the build cache.
lint:
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "not gofmt'd:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	go vet -race -tags $(TEST_TAGS) ./...
	GOFLAGS=-race go tool staticcheck -tags $(TEST_TAGS) ./...

# Starts a local cluster, runs a third-party framework's tasks and kills the leader.
demo: muster clients
	deploy/demo.sh

# Builds bin/muster_*.deb with the binary, the systemd units and the manual.
package: build
	deploy/package.sh

# Cross-builds the arm64 package. bin/ contains arm64 binaries until the next make build.
package-arm64:
	deploy/deps.sh arm64
	GOARCH=arm64 CC=aarch64-linux-gnu-gcc $(MAKE) package

# Starts a three-node cluster in the background, with the first API at http://127.0.0.1:5050.
up: muster
	deploy/cluster.sh up

down:
	deploy/cluster.sh down

# Runs the benchmarks that match BENCH. AGAINST compares them with a commit, a binary, or the last release: AGAINST=last.
bench: build
	go run ./deploy/bench -against '$(AGAINST)' '$(BENCH)'

generate:
	deploy/deps.sh generate
	go generate ./...

clean:
	rm -rf bin $(SHIM) $(NET) bench.json
