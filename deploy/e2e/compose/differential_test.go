//go:build release

package compose

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest"
)

const (
	caseMatches       = "match"
	caseWarns         = "differ with a warning or an error"
	caseDiffers       = "DIFFER without a warning"
	caseNotApplicable = "not applicable"
)

// TestComposeBehavesLikeDocker runs the cases of testdata/differential/cases.yaml in Docker and in muster.
// COMPOSE_CASES is a regular expression that selects cases. COMPOSE_CACHE is a directory for Docker's observations.
func TestComposeBehavesLikeDocker(t *testing.T) {
	if out, err := exec.Command("../testdata/install-docker.sh").CombinedOutput(); err != nil {
		t.Fatalf("install Docker: %v: %s", err, out)
	}
	suite := loadDifferentialSuite(t) // may download, which is impossible in the namespace
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	selected, err := regexp.Compile(os.Getenv("COMPOSE_CASES"))
	e2e.NoError(t, err)
	d := startDifferential(t, suite)
	var serial, last []*differentialCase
	var concurrent []func() error
	for _, name := range slices.Sorted(maps.Keys(suite.Cases)) {
		switch c := suite.Cases[name]; {
		case !selected.MatchString(name):
		case c.Last:
			last = append(last, c)
		case globalNames.MatchString(c.text):
			serial = append(serial, c)
		default:
			concurrent = append(concurrent, func() error { d.run(t, c); return nil })
		}
	}
	var group errgroup.Group
	group.SetLimit(4 * runtime.NumCPU())
	group.Go(func() error { d.run(t, serial...); return nil })
	for _, run := range concurrent {
		group.Go(run)
	}
	e2e.NoError(t, group.Wait())
	d.run(t, last...)
	for origin, n := range d.totals {
		applicable := n[caseMatches] + n[caseWarns] + n[caseDiffers]
		t.Logf("%s: %d of %d applicable cases match: %v", origin, n[caseMatches], applicable, n)
		if selected.String() == "" && (n[caseMatches]*10 < applicable*9 || applicable == 0) {
			t.Errorf("%s: fewer than 90 %% match", origin)
		}
	}
}

// globalNames matches files with ports or names that can conflict with those of another case.
var globalNames = regexp.MustCompile(`808[0-2]\}?:|name: sample-data`)

type differential struct {
	suite          *differentialSuite
	docker, muster composeDriver

	mu     sync.Mutex
	totals map[string]map[string]int // by outcome, of the fixtures and of all cases
}

func startDifferential(t *testing.T, suite *differentialSuite) *differential {
	muster, err := filepath.Abs(e2e.Binary)
	e2e.NoError(t, err)
	work := t.TempDir()
	dev := e2e.StartProgram(t, "unshare", "--mount", muster, "dev", "--nodes", "1", "--dir", t.TempDir())
	t.Cleanup(func() {
		e2e.NoError(t, dev.Cmd.Process.Signal(os.Interrupt))
		<-dev.Done
	})
	docker := e2e.StartDocker(t)
	e2e.Await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.Stdout.String(), "Ctrl-C") })
	suite.loadImages(t, docker)
	env := append(docker.Environment(), "DOCKER_BUILDKIT=1", "COMPOSE_BAKE=false", "WORK="+work)
	return &differential{
		suite: suite, totals: map[string]map[string]int{"fixtures": {}, "all": {}},
		docker: composeDriver{docker.Tools + "/compose/bin/docker-compose", work, env, docker.PID()},
		muster: composeDriver{muster + " compose", work, slices.Concat(env, []string{"MUSTER=" + muster}), os.Getpid()},
	}
}

func (d *differential) run(t *testing.T, cases ...*differentialCase) {
	for _, c := range cases {
		outcome := caseDiffers
		t.Run(c.name, func(t *testing.T) {
			outcome = d.compare(t, c)
			t.Logf("%s: %s", c.name, outcome)
		})
		d.mu.Lock()
		if d.totals["all"][outcome]++; c.origin == "fixtures" {
			d.totals[c.origin][outcome]++
		}
		d.mu.Unlock()
	}
}

func (d *differential) compare(t *testing.T, c *differentialCase) string {
	if c.Skip != "" {
		t.Log(c.Skip)
		return caseNotApplicable
	}
	want := d.observeDocker(t, c)
	if failed := !slices.Contains(want.Steps[0], "exit status 0"); failed != c.Fails {
		t.Errorf("Docker's first step returned %q, but fails is %v:\n%s", want.Steps[0], c.Fails, want.Stderr)
		return caseNotApplicable
	}
	got := d.muster.run(t, c, func(step int, facts []string, prefix string) bool {
		return d.suite.diff(want.Steps[step], facts, prefix) == ""
	})
	var report strings.Builder
	for i, step := range c.Steps {
		if diff := d.suite.diff(want.Steps[i], got.Steps[i], ""); diff != "" {
			fmt.Fprintf(&report, "step %d: %s\n%s", i+1, step, diff)
		}
	}
	switch {
	case report.Len() == 0:
		return caseMatches
	case c.Warning != "" && strings.Contains(got.Stderr, c.Warning):
		t.Log(&report)
		return caseWarns
	}
	t.Errorf("%s\n%s", &report, got.Stderr)
	return caseDiffers
}

func (d *differential) observeDocker(t *testing.T, c *differentialCase) (o observation) {
	cache := os.Getenv("COMPOSE_CACHE")
	if cache == "" {
		return d.docker.run(t, c, nil)
	}
	key := sha256.Sum256(fmt.Append(nil, composeModule, d.suite.probe, c.text, c.Env, c.Steps, c.Names))
	file := filepath.Join(cache, fmt.Sprintf("%s.%x.json", c.project(), key[:6]))
	if data, err := os.ReadFile(file); err == nil {
		e2e.NoError(t, json.Unmarshal(data, &o))
		return o
	}
	o = d.docker.run(t, c, nil)
	data, err := json.MarshalIndent(o, "", " ")
	e2e.NoError(t, err)
	e2e.NoError(t, os.MkdirAll(cache, 0o755))
	e2e.NoError(t, os.WriteFile(file, data, 0o644))
	return o
}
