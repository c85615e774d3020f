# Every target is one or two commands that can be typed by hand.
SHIM    := cmd/muster/embedded/muster-shim
COMMIT  := $(shell git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
LDFLAGS := -s -w -X main.commit=$(COMMIT)
# What starts no goroutine: the race detector has nothing to find, and takes ten times as long.
ALONE   := ./offers ./offers/allocator ./offers/mesos ./telemetry/estimate ./telemetry/replay ./node/frameworks/simulation

.PHONY: all build install dist package package-arm64 clients java test test-vm test-service faults simulate faults-data lint demo up down bench generate deps clean

all: build

# bin/muster: the one binary, with the lean shim inside; bin/libmesos.so for frameworks in Java.
build: deps
	CGO_ENABLED=1 go build -tags "netgo osusergo runc_nocriu" -trimpath -ldflags '-s -w -extldflags "-static"' -o $(SHIM) ./cmd/muster-shim
	CGO_ENABLED=0 go build -trimpath -ldflags '$(LDFLAGS)' -o bin/muster ./cmd/muster
	CGO_ENABLED=1 CGO_CFLAGS='-O2 -include $(CURDIR)/cmd/libmesos/glibc.h' go build -buildmode=c-shared -tags "netgo osusergo" -trimpath -ldflags '-s -w -extldflags -Wl,-soname,libmesos.so,-z,relro,-z,now' -o bin/libmesos.so ./cmd/libmesos

# Installs below PREFIX [/usr/local]. It builds only if Go is on the PATH, which it often is not under sudo.
install:
	@if command -v go >/dev/null; then $(MAKE) build; fi
	deploy/install.sh

# bin/dist: release tarballs for amd64 and arm64, with checksums. make dist ARCH=amd64 builds one.
dist:
	deploy/dist.sh $(ARCH)

# What the build and the tests need from the system.
deps:
	@deploy/deps.sh

# The third-party clients of the tests, and Prometheus's tester of alert rules.
clients:
	go -C deploy/e2e/clients build -o ../../../bin/clients/ tool
	deploy/observability/promtool.sh

# Spark, and the frameworks in Java of the tests: 400 MB below bin, once.
java:
	@deploy/deps.sh java
	@deploy/e2e/java/install.sh

# All packages, under the race detector where there is more than one goroutine, then the built
# program as its users meet it. All is compiled as make build or make lint have it, which vets too.
# GORACE: else each process waits a second at its end for races of goroutines that were left behind.
test: build clients java
	@deploy/deps.sh test
	CGO_ENABLED=0 go test -trimpath -vet=off -count=1 $(ALONE)
	GORACE=atexit_sleep_ms=0 go run ./deploy/racetest -vet=off -count=1 -timeout=30m $$(go list ./... | grep -vxF "$$(go list $(ALONE) ./deploy/e2e)")
	CGO_ENABLED=0 go test -trimpath -vet=off -count=1 -timeout 45m ./deploy/e2e

# The tests of containers and measurement on a machine with nothing but cgroup v2: qemu.
test-vm:
	deploy/vm/run.sh '$(VM)'

# The package on Debian with systemd, in qemu: from its installation to its removal.
test-service:
	deploy/vm/service.sh

# A cluster under kills, partitions, full disks and upgrades: make faults FAULTS='--seed 7 --duration 10m'.
faults: build
	go run ./deploy/faults $(FAULTS)

# The built-in schedulers under 100,000 random histories, in about ten minutes: make simulate SIMULATE='-histories 5000'.
simulate:
	CGO_ENABLED=0 go test -trimpath -count=1 -timeout 0 -v ./node/frameworks/simulation -run RandomHistories -histories 100000 $(SIMULATE)

# Kafka or Hadoop as services, while they are killed: make faults-data DATA='--duration 10m kafka'.
faults-data: build
	@deploy/deps.sh data
	go run ./deploy/faults/data $(DATA)

# With -race because the tests are built so: one compilation does for both.
lint:
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "not gofmt'd:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	go vet -race ./...
	GOFLAGS=-race go tool staticcheck ./...

# A real cluster on this machine runs a real framework's tasks and loses its leader.
demo: build clients
	deploy/demo.sh

# bin/muster_*.deb: the program, its service, the handbook.
package: build
	deploy/package.sh

# The same for arm64, on another machine: bin/ then holds arm64's programs, until the next make build.
package-arm64:
	deploy/deps.sh arm64
	GOARCH=arm64 CC=aarch64-linux-gnu-gcc $(MAKE) package

# A cluster of three nodes that stays: http://127.0.0.1:5050 …
up: build
	deploy/cluster.sh up

down:
	deploy/cluster.sh down

bench: build
	go run ./deploy/bench '$(BENCH)'

generate:
	deploy/deps.sh generate
	go generate ./...

clean:
	rm -rf bin $(SHIM) bench.json
