package main

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"muster/deploy/release"
)

// step is one row of the table.
type step struct {
	name    string
	command string // a shell command
	needs   []requirement
}

// requirement is met if its shell command succeeds.
type requirement struct{ name, command string }

var (
	root       = requirement{"root", `test "$(id -u)" = 0`}
	micromamba = requirement{"micromamba", "command -v micromamba"}
	benchTools = requirement{"iperf3, ping and busybox", "command -v iperf3 && command -v ping && command -v busybox"}
	csiDrivers = requirement{"the CSI drivers in HOSTPATH and MOCK", `test -x "$HOSTPATH" && test -x "$MOCK"`}
)

// fixedSteps calls the VM scripts directly, because make would hide their exit status.
var fixedSteps = []step{
	{"simulate", "make simulate", nil},
	{"faults-cluster", "make faults-cluster", []requirement{root}},
	{"faults-volumes", "make faults-volumes VOLUMES='--duration 2h'", []requirement{root, micromamba}},
	{"faults-data/kafka", "make faults-data DATA=kafka", []requirement{root}},
	{"faults-data/hadoop", "make faults-data DATA=hadoop", []requirement{root}},
	{"test-csi", "make test-csi", []requirement{root, csiDrivers}},
	{"test-spark", "make test-spark", []requirement{root}},
	{"test-yarn", "make test-yarn", []requirement{root}},
	{"test-sharing", "make test-sharing", []requirement{root, micromamba}},
	{"test-vm/cgroup2", "deploy/vm/run.sh", nil},
	{"test-vm/shop", "deploy/vm/shop.sh", []requirement{root}},
	{"test-service", "deploy/vm/service.sh", []requirement{root}},
	{"test-host", "deploy/vm/host.sh", []requirement{root}},
	{"test-kubernetes-vm", "make muster && deploy/vm/kubernetes.sh", []requirement{root, micromamba}},
	{"test-kubernetes-scenarios", "make test-kubernetes-scenarios", []requirement{root, micromamba}},
	{"test-kubernetes-policy", "make test-kubernetes-policy", []requirement{root, micromamba}},
	{"test-kubernetes-everyday", "make test-kubernetes-everyday", []requirement{root, micromamba}},
	{"test-kubernetes", "make test-kubernetes", []requirement{root, micromamba}},
}

// benchSteps returns one step for each pattern of rows. Together they take hours, so each has its own result.
func benchSteps() (steps []step) {
	for pattern := range strings.FieldsSeq(release.Benchmarks) {
		steps = append(steps, step{"bench/" + strings.TrimRight(pattern, "/-*"),
			fmt.Sprintf("make bench AGAINST=last BENCH='%s'", pattern), []requirement{root, benchTools}})
	}
	return steps
}

var (
	releaseTag = regexp.MustCompile(`(?m)^//go:build.*[ (]release\b`)
	testName   = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)
)

// taggedSteps returns one step for each package that has tests with the build tag release.
func taggedSteps(sources fs.FS) (steps []step, err error) {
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
		if releaseTag.Match(text) {
			for _, match := range testName.FindAllSubmatch(text, -1) {
				tests[path.Dir(file)] = append(tests[path.Dir(file)], string(match[1]))
			}
		}
		return err
	})
	for _, dir := range slices.Sorted(maps.Keys(tests)) {
		steps = append(steps, step{name: "release/" + dir, command: fmt.Sprintf(
			"make build clients && deploy/deps.sh test-long && "+
				"CGO_ENABLED=0 go test -trimpath -vet=off -count=1 -timeout=6h -tags release -run '^(%s)$' ./%s",
			strings.Join(tests[dir], "|"), dir)})
	}
	return steps, err
}
