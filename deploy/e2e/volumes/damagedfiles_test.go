//go:build release

package volumes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/datadir"
	"muster/node/problems"
)

const damageService = `
id: /%s
cmd: echo $PASSWORD > /data/password; exec httpd -r damaged-files -f -p 8080 -h /data
cpus: 0.1
mem: 32
backoffFactor: 1
taskKillGracePeriodSeconds: 1
constraints: [[hostname, IS, shop]]
env: {PASSWORD: {secret: password}}
secrets: {password: {source: /password}}
networks: [{mode: container/bridge}]
container:
  docker: {image: box}
  volumes:
  - {containerPath: data, mode: RW, persistent: {size: 16}}
  - {containerPath: /data, mode: RW, hostPath: data}
`

var damages = []struct {
	name  string
	apply func([]byte) []byte
}{
	{"emptied", func([]byte) []byte { return nil }},
	{"truncated", func(b []byte) []byte { return b[:middleOf(b)] }},
	{"flipped", func(b []byte) []byte { b[middleOf(b)] ^= 1; return b }},
}

// middleOf ignores preallocated space.
func middleOf(b []byte) int { return len(bytes.TrimRight(b, "\x00")) / 2 }

type usedCluster struct {
	t             *testing.T
	voter, worker *e2e.Site
	snapshot      string
}

func startUsedCluster(t *testing.T) *usedCluster {
	dir := t.TempDir()
	file := func(name, text string) string {
		e2e.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	e2e.CreateInternet(t)
	voter := e2e.PowerOn(t, dir, "office", "198.18.0.1", e2e.InternetGateway, nil)
	worker := e2e.PowerOn(t, dir, "shop", "198.18.0.2", e2e.InternetGateway, nil)
	voter.InitCluster()
	voter.Args = []string{"--agent-reregister-timeout", "10s"}
	voter.Start(voter.Args...)
	worker.Join(voter.Machine, "--role", "worker")
	worker.Start()
	e2e.AwaitLeader(t, []*e2e.Machine{voter.Machine, worker.Machine})
	voter.CLI("secret", "set", "/password", "--from-file", file("password", "hunter2"))
	voter.CLI("image", "push", e2e.ComposeImage(t))
	for _, service := range []string{"db", "trashed"} {
		voter.CLI("service", "run", file(service+".yaml", fmt.Sprintf(damageService, service)))
		voter.CLI("task", "exec", service, "--", "sh", "-c", "echo precious > /data/rows")
	}
	voter.CLI("service", "rm", "trashed", "--wipe")
	voter.CLI("node", "settings", "set", "shops", "--node", "shop", "gc_delay=49h")
	c := &usedCluster{t, voter, worker, filepath.Join(dir, "snapshot")}
	c.recover()
	return c
}

// files returns the regular files of a node. It fails the test if one is not declared.
func (c *usedCluster) files(on *e2e.Site) map[string]datadir.Kind {
	all := map[string]datadir.Kind{}
	e2e.NoError(c.t, fs.WalkDir(os.DirFS(on.Node.Dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		if kind, ok := datadir.KindOf(name); ok {
			all[name] = kind
		} else {
			c.t.Errorf("%s is missing from datadir.Kinds", name)
		}
		return nil
	}))
	return all
}

type selection func(name string, k datadir.Kind) bool

// damage changes files of a stopped daemon in place.
func (c *usedCluster) damage(on *e2e.Site, selected selection, apply func([]byte) []byte) {
	var names []string
	for name, kind := range c.files(on) {
		file := filepath.Join(on.Node.Dir, name)
		info, err := os.Stat(file)
		e2e.NoError(c.t, err)
		if info.Size() == 0 || strings.Contains(name, "damaged") || !selected(name, kind) {
			continue
		}
		body, err := os.ReadFile(file)
		e2e.NoError(c.t, err)
		if body = apply(body); filepath.Base(name) == "lock" {
			body = nil // a wrong PID could belong to any process on the test machine
		}
		if err := os.WriteFile(file, body, 0); !errors.Is(err, syscall.ETXTBSY) { // a running binary
			e2e.NoError(c.t, err)
			names = append(names, kind.Pattern)
		}
	}
	if slices.Sort(names); len(names) == 0 {
		c.t.Fatal("no file is selected")
	}
	c.t.Log(slices.Compact(names))
}

// recover runs the printed remedies until the worker has its data, secret, trash and settings. It returns the causes of
// the problems that needed a remedy.
func (c *usedCluster) recover() (causes string) {
	var list problems.List
	var last string
	prints := func(want string, args ...string) bool {
		out, err := c.voter.TryCLI(args...)
		last = fmt.Sprint(args, string(out), err)
		return err == nil && strings.Contains(string(out), want)
	}
	err := testbed.AwaitFor(c.t.Context(), 2*time.Minute, "recovery", func() bool {
		e2e.NoError(c.t, testbed.Pause(c.t.Context(), 300*time.Millisecond))
		if !c.voter.Node.Running() || !c.worker.Node.Running() {
			c.t.Fatal("a daemon has exited")
		}
		list = problems.List{}
		out, err := c.voter.TryCLI("status", "-o", "json")
		if last = fmt.Sprint(string(out), err); json.Unmarshal(out, &struct{ Problems any }{&list.Problems}) != nil {
			return false
		}
		for _, p := range list.Problems {
			if strings.Contains(p.Remedy, "muster node gone") {
				c.t.Fatalf("dangerous advice: %+v", p)
			}
			if p.Kind == problems.SettingsNotApplied && causes != "" && !slices.ContainsFunc(list.Problems, isSuspension) {
				c.runRemedy(p)
			}
			if isSuspension(p) || strings.Contains(p.Cause, "Raft log") {
				if !strings.Contains(causes, p.Cause) {
					causes += p.Cause
					c.runRemedy(p)
				}
				return false
			}
		}
		return prints("precious\nhunter2", "task", "exec", "db", "--", "wget", "-qO-", "127.0.0.1:8080/rows", "127.0.0.1:8080/password") &&
			prints(`"trashed"`, "volume", "list", "-o", "json") && prints("49h", "node", "show", "shop") &&
			prints("", "network", "check", "office", "shop")
	})
	if err != nil {
		c.t.Fatalf("%v: %s\n%+v", err, last, list.Problems)
	}
	return causes
}

func (c *usedCluster) runRemedy(p problems.Problem) {
	c.t.Logf("%s: %s: %s", p.Summary, p.Cause, p.Remedy)
	quoted := strings.Split(p.Remedy, "`")
	args := strings.Fields(strings.Replace(quoted[len(quoted)-2], "FILE", c.snapshot, 1))[1:]
	if p.Kind != problems.NoLeader {
		c.t.Logf("%s", c.voter.CLI(args...))
		return
	}
	c.voter.StopDaemon()
	c.voter.AsRoot(append(args, "--confirm", "muster")...)
	c.voter.StartDaemon(c.voter.Args...)
}

func countDatabases(t *testing.T) (n int) {
	processes, err := filepath.Glob("/proc/[0-9]*")
	e2e.NoError(t, err)
	for _, p := range processes {
		if strings.HasPrefix(testbed.CommandLine(p), "httpd -r damaged-files") {
			n++
		}
	}
	return n
}

func isSuspension(p problems.Problem) bool { return p.Kind == problems.NodeSuspended }

func matching(pattern string) selection {
	return func(_ string, k datadir.Kind) bool { return k.Pattern == pattern }
}

func recoverable(name string, k datadir.Kind) bool {
	return (k.Class == datadir.Cache || k.Protection == datadir.Copy) && !strings.HasSuffix(name, ".copy")
}

// Each round damages many kinds of files together, because a restart takes seconds.
func TestNodesSurviveDamagedFiles(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := startUsedCluster(t)
	besideTasks := func(name string, k datadir.Kind) bool {
		// A running container's image and secrets are replaced only when it restarts.
		return recoverable(name, k) && k.Pattern != "images/layers/*/fs/" && !strings.HasPrefix(name, "secrets/")
	}
	exceptPushedImage := func(name string, k datadir.Kind) bool { // the worker's copy is damaged already
		return recoverable(name, k) && k.Pattern != "images/blobs/"
	}
	bothCopies := func(_ string, k datadir.Kind) bool { return k.Class == datadir.Record && k.Protection == datadir.Copy }
	const journal = "agent/checkpoint/journal"
	for _, round := range []struct {
		on       *e2e.Site
		selected selection
		reboot   bool
		named    string // by the problem; "" if the node must recover by itself
		optional bool   // the damage may hit unused space
	}{
		{on: c.worker, selected: recoverable, reboot: true},
		{on: c.worker, selected: besideTasks},
		{on: c.voter, selected: exceptPushedImage, reboot: true},
		{on: c.voter, selected: matching(journal), named: journal},
		{on: c.worker, selected: bothCopies, named: "agent/volumes.json"},
		{on: c.voter, selected: matching("quorum/log/*.wal"), named: "quorum/log"},
		{on: c.voter, selected: matching("quorum/snapshots/"), named: "quorum/log"},
		{on: c.voter, selected: matching("quorum/log/wal-meta.db"), named: "quorum/log", optional: true},
		{on: c.worker, selected: matching(journal), named: journal},
		{on: c.worker, selected: matching(journal), named: journal, reboot: true},
		{on: c.worker, selected: matching("images/layers/*/fs/"), reboot: true},
	} {
		for _, d := range damages {
			t.Logf("%s: files %s on %s, reboot: %t", time.Now().Format(time.TimeOnly), d.name, round.on.Name, round.reboot)
			if round.named == "quorum/log" {
				e2e.NoError(t, os.RemoveAll(c.snapshot))
				c.voter.CLI("cluster", "snapshot", "save", "--unencrypted", c.snapshot)
			}
			if round.on.StopDaemon(); round.reboot {
				e2e.NoError(t, round.on.PowerOff())
				round.on.PowerOn()
			}
			c.damage(round.on, round.selected, d.apply)
			round.on.StartDaemon(round.on.Args...)
			if round.named == journal && !round.reboot {
				c.voter.AwaitOutput("status", e2e.AnyExit, "is suspended")
				if round.on == c.worker && d.name == "flipped" { // most repairs come this late
					c.voter.AwaitOutput("service show db", e2e.AnyExit, "unreachable")
				}
				if n := countDatabases(t); n != 1 {
					t.Errorf("%d databases run before the repair, want 1", n)
				}
			}
			causes := c.recover()
			if !strings.Contains(causes, round.named) && !round.optional || round.named == "" && causes != "" {
				t.Errorf("the problems were %q, want %q", causes, round.named)
			}
			if n := countDatabases(t); n != 1 {
				t.Errorf("%d databases run, want 1", n)
			}
		}
	}
}
