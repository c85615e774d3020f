# The checks that are too slow for CI. The Makefile includes this file.
.PHONY: test-vm test-csi test-service test-host test-spark test-yarn test-sharing \
	test-kubernetes test-kubernetes-policy test-kubernetes-everyday test-kubernetes-scenarios test-kubernetes-vm \
	faults faults-cluster faults-volumes simulate faults-data release-check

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
