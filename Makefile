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
	test test-long lint demo up down bench generate deps clean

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

include deploy/release/checks.mk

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
