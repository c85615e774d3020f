package routes

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

const built = "../../../bin/muster"

var (
	update       = flag.Bool("update", false, "rewrite the results in testdata")
	outDir       = flag.String("out", "", "write the results to this directory instead of comparing them")
	tablePattern = flag.String("tables", "*", "pattern of the files in testdata to run, without .txt")
	leaderBinary = flag.String("leader", built, "the leader's binary")
	workerBinary = flag.String("worker", built, "the worker's binary")
)

var callers = []string{"anonymous", "viewer", "group", "deployer", "admin", "root"}

// batchSize is the number of routes whose failed requests fit into the audit log.
const batchSize = 25

func TestRoutesMatchGoldenFiles_Long(t *testing.T) {
	files, err := filepath.Glob("testdata/" + *tablePattern + ".txt")
	if len(files) == 0 {
		t.Fatalf("no file matches -tables %q (%v)", *tablePattern, err)
	}
	f := startFixture(t)
	var tables []table
	var routes []*route
	for _, file := range files {
		tb := readTable(t, file)
		tables, routes = append(tables, tb), append(routes, tb.routes...)
		for _, line := range tb.setup {
			f.call(f.leader, "open", line, new(any))
		}
	}
	f.probeAll(routes, func(r *route) {
		if !r.disruptive {
			f.probe(r, "open", "open", r.request)
		}
	})
	f.addUsers()
	f.probeAll(routes, func(r *route) {
		for _, caller := range callers {
			if !r.disruptive || caller != "admin" && caller != "root" {
				f.probe(r, caller, caller, r.request)
			}
		}
		for name, variant := range r.variants() {
			f.probe(r, name, "admin", variant)
		}
	})
	f.probeWithoutLeader(routes)
	if t.Failed() {
		t.Fatal(f.Logs())
	}
	for _, tb := range tables {
		switch {
		case *outDir != "":
			tb.write(t, *outDir)
		case *update:
			tb.write(t, "testdata")
		default:
			tb.compare(t)
		}
	}
}

type fixture struct {
	*testbed.Cluster
	t              *testing.T
	leader, worker *testbed.Machine
	tokens         map[*testbed.Machine]map[string]string // by node and caller
}

func startFixture(t *testing.T) *fixture {
	isolatetest.NeedRoot(t)
	c, err := testbed.Start(t.Context(), testbed.Config{
		Muster: *leaderBinary, Joiners: *workerBinary, Dir: t.TempDir(), Nodes: 2, Voters: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{c, t, c.Machines[0], c.Machines[1], map[*testbed.Machine]map[string]string{}}
	t.Cleanup(func() { f.check(c.Stop()) })
	for _, d := range c.Machines {
		text, err := os.ReadFile(filepath.Join(d.Dir, "root-token.json"))
		f.check(err)
		var root struct{ Token string }
		f.check(json.Unmarshal(text, &root))
		f.tokens[d] = map[string]string{"root": root.Token}
		f.await(d, "open", "/muster/v1/ca.pem", 200)
		f.await(d, "open", "/v1/enumerate", 200)
	}
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// call sends a request that must succeed, and decodes the response.
func (f *fixture) call(d *testbed.Machine, caller, line string, into any) {
	got, err := parseRequest(line).send(d, f.tokens[d][caller])
	f.check(err)
	if got.status >= 300 {
		f.t.Fatalf("%s: %d %s", line, got.status, got.body)
	}
	f.check(json.Unmarshal(got.body, into))
}

// await waits until a node responds to a caller's GET request with a status.
func (f *fixture) await(d *testbed.Machine, caller, path string, status int) {
	f.check(testbed.Await(f.t.Context(), fmt.Sprintf("status %d for %s from %s", status, caller, d.Name), func() bool {
		got, err := parseRequest("GET "+path).send(d, f.tokens[d][caller])
		return err == nil && got.status == status
	}))
}

func (f *fixture) addUsers() {
	for _, u := range []struct{ name, role, group string }{
		{"admin", "admin", ""}, {"viewer", "viewer", ""}, {"deployer", "deployer", ""}, {"group", "deployer", "/shop"},
	} {
		var issued struct{ Token string }
		body := fmt.Sprintf(`{"name":%q,"role":%q,"group":%q}`, u.name, u.role, u.group)
		f.call(f.leader, "root", "POST /muster/v1/users "+body, &issued)
		f.tokens[f.leader][u.name], f.tokens[f.worker][u.name] = issued.Token, issued.Token
	}
	f.await(f.worker, "group", "/flags", 403)
}

// probe sends a request to both nodes and stores the responses under a name.
func (f *fixture) probe(r *route, name, caller string, req request) {
	for _, d := range f.Machines {
		n := nextAttempt()
		for _, step := range r.prepare {
			if got, err := step.numbered(n).send(d, f.tokens[d]["admin"]); err != nil {
				f.t.Errorf("prepare %s: %v", r.line, err)
			} else if got.status >= 300 {
				f.t.Errorf("prepare %s: %s", r.line, got.summary())
			}
		}
		f.record(r, name, d, caller, req.numbered(n))
	}
}

func (f *fixture) record(r *route, name string, d *testbed.Machine, caller string, req request) {
	got, err := req.send(d, f.tokens[d][caller])
	if err != nil {
		f.t.Errorf("%s (%s, %s): %v", r.line, name, d.Name, err)
		return
	}
	r.got[name] = append(r.got[name], got)
}

// probeAll calls probe for each route, and marks the responses that are in the audit log.
func (f *fixture) probeAll(routes []*route, probe func(*route)) {
	for batch := range slices.Chunk(routes, batchSize) {
		concurrently(batch, probe)
		byAddress := map[string]*response{}
		for _, r := range batch {
			for _, responses := range r.got {
				for _, got := range responses {
					byAddress[got.from] = got
				}
			}
		}
		var records []struct {
			ID, From string
			Status   int
		}
		f.call(f.worker, "admin", "GET /muster/v1/audit?limit=1", new(any)) // delivers the worker's records
		f.call(f.leader, "admin", "GET /muster/v1/audit?limit=1000", &records)
		for _, record := range records {
			if got := byAddress[record.From]; got != nil && !slices.Contains(got.records, record.ID) {
				got.records = append(got.records, record.ID)
				failedLater := got.format() == "x-ndjson" && bytes.Contains(got.body, []byte(`"error":`))
				// Earlier releases, which -out is used to compare, record a failed stream as a success.
				if failedLater && record.Status < 400 && *outDir == "" || !failedLater && record.Status != got.status {
					f.t.Errorf("the audit log has status %d for %s", record.Status, got.summary())
				}
			}
		}
	}
}

// probeWithoutLeader restarts the worker, so that its responses do not depend on when it detects the leader's failure.
func (f *fixture) probeWithoutLeader(routes []*route) {
	f.worker.Kill()
	f.leader.Kill()
	f.check(f.worker.Start())
	f.await(f.worker, "admin", "/version", 200)
	f.await(f.worker, "admin", ":5051/version", 200)
	concurrently(routes, func(r *route) {
		if !r.disruptive {
			f.record(r, "no leader", f.worker, "admin", r.numbered(nextAttempt()))
		}
	})
}

func concurrently(routes []*route, do func(*route)) {
	var wg sync.WaitGroup
	for _, r := range routes {
		wg.Go(func() { do(r) })
	}
	wg.Wait()
}
