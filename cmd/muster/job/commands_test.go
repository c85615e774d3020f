package job

import (
	"bytes"
	"context"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/node/feature/featuretest"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/placement/placementtest"
)

// server is the job API without a cluster.
type server struct {
	t   *testing.T
	url string

	mu        sync.Mutex
	scheduler *jobs.Scheduler
	now       time.Time
}

func newServer(t *testing.T, entries map[string][]byte) *server {
	scheduler, err := jobs.New([32]byte{}, entries, placementtest.EmptyPolicy())
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, scheduler: scheduler, now: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)}
	h := httptest.NewServer(featuretest.Handler(metronome.Routes(s, metronome.Config{})))
	t.Cleanup(h.Close)
	s.url = h.URL
	return s
}

// Do advances the clock by a minute for each request.
func (s *server) Do(_ context.Context, do func(*jobs.Scheduler, time.Time) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = s.now.Add(time.Minute)
	s.scheduler.Tick(s.now)
	return do(s.scheduler, s.now)
}

// expect runs a job command, and checks that its output or its error contains each of the parts.
func (s *server) expect(args, stdin string, parts ...string) {
	s.t.Helper()
	root := &cobra.Command{SilenceUsage: true}
	root.AddGroup(&cobra.Group{ID: "use"})
	root.AddCommand(Commands()...)
	var out bytes.Buffer
	root.SetIn(strings.NewReader(stdin))
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields("job " + args + " --api " + s.url))
	_ = root.ExecuteContext(s.t.Context()) // cobra prints the error
	for _, part := range parts {
		if !strings.Contains(out.String(), part) {
			s.t.Errorf("muster job %s: expected the output to contain %q, got:\n%s", args, part, &out)
		}
	}
}

const file = "id: a\nrun: {cmd: x, cpus: 1, mem: 32, disk: 0}\n"

func TestRunMakesTheJobMatchItsFile(t *testing.T) {
	s := newServer(t, nil)
	s.expect("run -", file+"schedules: [{id: s, cron: '@daily'}]", "job a created; next run: Fri 2026-01-02 00:00 UTC")
	s.expect("run -", file, "job a updated; `muster job start a` runs it now")
	s.expect("show a -o json", "", `"schedules": []`)
	s.expect("run -", strings.Replace(file, "a", "b", 1)+
		"schedules: [{id: s, cron: '@daily'}, {id: t, cron: '@daily'}]",
		"a job can have only one schedule")
	s.expect("run -", file+"---\n"+file, `<stdin>:4: job "a" is already defined at <stdin>:1`)
}

func TestScalarsKeepTheirText(t *testing.T) {
	s := newServer(t, nil)
	s.expect("run -", `
id: 2024
labels: {version: 1.10}
run:
  args: [chmod, 0755]
  env: {BIG: 12345678901234567890, DAY: 2024-03-05, 7: true}
  placement: {constraints: [{attribute: rack, operator: IS, value: 010}]}
  cpus: 0.50
  mem: 32
`, "job 2024 created")
	s.expect("show 2024 -o json", "", `"version": "1.10"`, `"0755"`, `"BIG": "12345678901234567890"`,
		`"DAY": "2024-03-05"`, `"7": "true"`, `"value": "010"`, `"cpus": 0.5,`)
}

func TestUnknownFieldsAreRejectedUnlessAllowed(t *testing.T) {
	s := newServer(t, nil)
	const text = "id: a\nrun: {cmd: x, cpus: 1, mem: 32, memory: 64}\n" +
		"schedules: [{id: s, cron: '@daily', timezon: UTC}]\nenv: {}"
	s.expect("run -", text, `<stdin>:2: unknown field "run.memory"; did you mean "run.mem"?`,
		`did you mean "schedules.timezone"?`, `did you mean "run.env"?`, "--allow-unknown-fields")
	s.expect("run -", "{id: a, foo: 1, run: {cmd: x, cpus: -1, mem: 32}}", `unknown field "foo"`, "/run/cpus")
	s.expect("show a", "", `job "a" not found`)
	s.expect("run - --allow-unknown-fields", text, "warning", "job a created")
}

func TestQuarantineAndSkippedRunsAreShown(t *testing.T) {
	s := newServer(t, map[string][]byte{"job/broken": []byte("{")})
	s.expect("run -", file+"schedules: [{id: s, cron: '* * * * *', concurrencyPolicy: FORBID}]", "created")
	s.expect("list", "", "SKIPPED", "job broken is quarantined: the stored definition cannot be decoded")
	s.expect("show a", "", "1, last ", "the concurrency policy is FORBID", "waiting for an offer")
	s.expect("start broken", "", "failed: the job is quarantined")
	s.expect("show broken", "", "quarantined", "FAILED")
}

func TestStoppedSweepNamesItsUnfinishedItems(t *testing.T) {
	const hint = "did not run to completion: 0-7; continue with `muster job retry a 2026"
	s := newServer(t, nil)
	s.expect("run -", "id: a\nrun: {cmd: x, cpus: 1, mem: 32, count: 8}\n")
	s.expect("start a", "", "started")

	s.expect("stop a --yes", "", hint)
	s.expect("show a", "", hint)
}
