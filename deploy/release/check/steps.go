package main

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/deploy/release"
)

// step is one row of the table.
type step struct {
	name    string
	limit   time.Duration // includes the first download and build of its inputs
	command string        // a shell command
	needs   []requirement
}

// requirement is met if its shell command succeeds.
type requirement struct{ name, command string }

var (
	root       = requirement{"root", `test "$(id -u)" = 0`}
	micromamba = requirement{"micromamba", "command -v micromamba"}
)

// The steps call the VM scripts directly, because make would hide their exit status.

// releaseSteps tests every supported system briefly. The pages are its only test of Kafka, Hadoop and Spark 4.
func releaseSteps(sources fs.FS) ([]step, error) {
	const (
		limit     = 12 * time.Minute
		shortened = `COMPOSE_SEEDS=1-6 COMPOSE_CASES=^own/ UPGRADE_NODES=6 ` +
			`GOFLAGS="$GOFLAGS -skip=HundredUpdates|ReleaseThatCutsNodesOff -parallel=5"` // most of these tests wait
	)
	tagged, err := taggedSteps(sources, "release", shortened, time.Hour)
	return slices.Concat([]step{
		{"build", 45 * time.Minute, "make check-inputs", []requirement{root, micromamba}},
	}, tagged, []step{
		{"test-compat", 40 * time.Minute, "make test-compat", []requirement{root, micromamba}},
		{"test-matrix", 40 * time.Minute, "make test-matrix", []requirement{root}},
		{"simulate", limit, "make simulate SIMULATE='-first-seed 1000 -histories 2000 -volume-histories 500' " +
			"KUBERNETES_HISTORIES=100", nil},
		{"faults-cluster", limit, "make faults-cluster FAULTS='--duration 1m'", []requirement{root}},
		{"faults-volumes", limit, "make faults-volumes VOLUMES='--duration 2m'", []requirement{root, micromamba}},
		{"faults-standby", limit, "make faults-standby STANDBY='--losses 5 --interval 5s'", []requirement{root}},
		{"test-pages", 3 * limit, "make test-pages RUN='(Hadoop|Kafka|Postgres|Spark)'", []requirement{root, micromamba}},
		{"test-kubernetes-page", 2 * limit, "make test-kubernetes-page", []requirement{root, micromamba}},
		{"test-csi", limit, "make test-csi RUN=Mock", []requirement{root}},
		{"test-vm/cgroup2", limit, "deploy/vm/run.sh apparmor bpf cgroup daemon disks limits quota", []requirement{root}},
		{"test-vm/debian13", limit, "DEBIAN=trixie deploy/vm/run.sh apparmor bpf daemon limits", []requirement{root}},
		{"docs", limit, "make docs", nil},
		{"test-demo", limit, "make test-demo", []requirement{root}},
		{"test-service", 2 * limit, "deploy/vm/service.sh", []requirement{root}},
		{"test-docker", 2 * limit, "deploy/vm/docker.sh", []requirement{root}},
		{"bench", limit, "make -s muster && export CGO_ENABLED=0 && go run -trimpath ./deploy/bench " +
			`-against "$(go run -trimpath ./deploy/release/build)" ` + release.ShortBenchmarks, []requirement{root}},
	}), err
}

// soakSteps has the complete form of each step that releaseSteps shortens, and the steps that it leaves out.
func soakSteps(sources fs.FS) ([]step, error) {
	const limit = 4 * time.Hour
	tagged, err := taggedSteps(sources, "release,soak", "", limit)
	return slices.Concat(tagged, []step{
		{"test-race", time.Hour, "make test-race", []requirement{root}},
		{"simulate", limit, "make simulate", nil},
		{"bench/soak", 2 * time.Hour, "make bench BENCH=soak/growth", []requirement{root}},
		{"faults-cluster", time.Hour, "make faults-cluster", []requirement{root}},
		{"faults-volumes", limit, "make faults-volumes VOLUMES='--duration 2h'", []requirement{root, micromamba}},
		{"faults-standby", time.Hour, "make faults-standby", []requirement{root}},
		{"test-pages", 2 * time.Hour, "make test-pages", []requirement{root, micromamba}},
		{"test-failover", 2 * time.Hour, "make test-failover", []requirement{root, micromamba}},
		{"faults-data/kafka", time.Hour, "make faults-data RUN=Kafka", []requirement{root}},
		{"faults-data/hadoop", time.Hour, "make faults-data RUN=Hadoop", []requirement{root}},
		{"test-csi", time.Hour, "make test-csi", []requirement{root}},
		{"test-yarn", time.Hour, "make test-yarn", []requirement{root}},
		{"test-spark", time.Hour, "make test-spark", []requirement{root}},
		{"test-sharing", time.Hour, "make test-sharing", []requirement{root, micromamba}},
		{"test-vm/cgroup2", time.Hour, "VM_TIMEOUT=2400 deploy/vm/run.sh", []requirement{root}},
		{"test-vm/debian13", time.Hour, "DEBIAN=trixie VM_TIMEOUT=2400 deploy/vm/run.sh", []requirement{root}},
		{"test-vm/shop", time.Hour, "deploy/vm/shop.sh", []requirement{root}},
		{"test-host", 2 * time.Hour, "deploy/vm/host.sh", []requirement{root}},
		{"test-arm64", time.Hour, "deploy/vm/arm64.sh", []requirement{root}},
		{"test-kubernetes-vm", limit, "make muster && deploy/vm/kubernetes.sh", []requirement{root, micromamba}},
		{"test-kubernetes-scenarios", limit, "make test-kubernetes-scenarios", []requirement{root, micromamba}},
		{"test-kubernetes-policy", limit, "make test-kubernetes-policy", []requirement{root, micromamba}},
		{"test-kubernetes-everyday", limit, "make test-kubernetes-everyday", []requirement{root, micromamba}},
		{"test-kubernetes", 2 * limit, "make test-kubernetes", []requirement{root, micromamba}},
	}, benchSteps()), err
}

// benchSteps returns one step for each pattern of rows. Together they take hours, so each has its own result.
func benchSteps() (steps []step) {
	for pattern := range strings.FieldsSeq(release.Benchmarks) {
		steps = append(steps, step{"bench/" + strings.TrimRight(pattern, "/-*"), 2 * time.Hour,
			fmt.Sprintf("deploy/deps.sh compare && make bench AGAINST=last BENCH='%s'", pattern), []requirement{root}})
	}
	return steps
}

var testName = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)

// taggedSteps returns one step for each package that has tests with one of the comma-separated build tags. The tests get
// the variables in env. They time out before their step does, so that the log shows where they were.
func taggedSteps(sources fs.FS, tags, env string, limit time.Duration) (steps []step, err error) {
	hasTag := regexp.MustCompile(`(?m)^//go:build.*[ (](` + strings.ReplaceAll(tags, ",", "|") + `)\b`)
	tests := map[string][]string{} // by directory
	err = fs.WalkDir(sources, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(file, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(sources, file)
		if hasTag.Match(text) {
			for _, match := range testName.FindAllSubmatch(text, -1) {
				tests[path.Dir(file)] = append(tests[path.Dir(file)], string(match[1]))
			}
		}
		return err
	})
	for _, dir := range slices.Sorted(maps.Keys(tests)) {
		steps = append(steps, step{dir, limit, fmt.Sprintf("make -s check-inputs && "+
			"%s CGO_ENABLED=0 go run -trimpath ./deploy/e2e/leakcheck "+
			"go test -trimpath -vet=off -count=1 -timeout=%v -tags %s -run '^(%s)$' ./%s",
			env, limit*4/5, tags, strings.Join(tests[dir], "|"), dir), []requirement{root, micromamba}})
	}
	return steps, err
}
