package matrix

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/template"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// definition has the variables of the workloads in testdata.
type definition struct {
	Version  string
	Size     int     // in MiB
	Standby  int     // the interval in seconds, or 0
	Backup   string  // the field, or ""
	Capacity float64 // the replicas' minimumHealthCapacity [2 of 3]
}

const backupField = `{schedule: "%s", to: "s3://backups/matrix", secret: /s3, unencrypted: true}`

var (
	unprotected        = definition{Version: "1", Size: 16}
	withStandby        = definition{Version: "1", Size: 16, Standby: 5}
	oneReplicaSuffices = definition{Version: "1", Size: 16, Capacity: 0.3}
	withBackup         = definition{Version: "1", Size: 16, Backup: fmt.Sprintf(backupField, "* * * * *")}
	withManualBackup   = definition{Version: "1", Size: 16, Backup: fmt.Sprintf(backupField, "0 0 29 2 *")}
)

// Rows that no stream has written.
const (
	localRow     = "local"     // the content of the project's local file
	scheduledRow = "scheduled" // written by the job's scheduled runs
)

// cell applies one operation to one kind of workload.
type cell struct {
	*testing.T
	kind
	cluster    *cluster
	steps      *barrier
	definition definition
	clients    []*stream
	exception  string // how the kind is documented to differ, if the operation does not apply to it
}

func newCell(t *testing.T, cl *cluster, steps *barrier, k kind, d definition) *cell {
	c := &cell{T: t, kind: k, cluster: cl, steps: steps, definition: d}
	if k.server {
		c.definition.Size = 200 // etcd preallocates two log files of 64 MB
	}
	for _, s := range k.streams {
		c.clients = append(c.clients, &s)
	}
	t.Cleanup(c.logDiagnostics)
	return c
}

// setUp deploys the workload, and writes its first rows. It chooses the nodes by withholding the others, because a
// constraint would restrict the operations. The replicas run on all nodes but hq1, and the rest on shop1.
func (c *cell) setUp() {
	e2e.NoError(c, os.Mkdir(filepath.Join(c.cluster.dir, c.name), 0o755))
	if c.name == project {
		e2e.NoError(c, os.WriteFile(filepath.Join(c.cluster.dir, c.name, "notes.txt"), []byte(localRow+"\n"), 0o644))
	}
	const withhold, release = "muster node deactivate ", "muster node reactivate "
	c.runTogether(withhold+hq1, withhold+hq2, withhold+shop2)
	if !c.spread {
		c.deploy()
		c.write(c.clients)
	}
	c.runTogether(release+hq2, release+shop2)
	if c.spread {
		c.deploy()
		c.write(c.clients)
	}
	c.runTogether(release + hq1)
	for _, s := range c.clients {
		s.home = cmp.Or(s.shop, shop1)
		if s.index != "" {
			s.home = c.nodeOfIndex(s.index)
		}
	}
}

// nodeOfIndex returns the node with an instance's live volumes. The node that answers a client may forward to another.
func (c *cell) nodeOfIndex(index string) string {
	c.Helper()
	out, _, err := c.cluster.shell(c.Context(), "muster volume show -o json "+c.volume+" --index "+index)
	e2e.NoError(c, err)
	var all []volumeCopy
	e2e.NoError(c, json.Unmarshal([]byte(out), &all))
	live := slices.IndexFunc(all, func(v volumeCopy) bool { return v.State == "live" })
	if live < 0 {
		c.Fatalf("instance %s has the copies %v, want a live one", index, all)
	}
	return all[live].Node
}

// deploy creates or updates the workload from c.definition.
func (c *cell) deploy() {
	c.Helper()
	if file := c.writeDefinition(); c.compose {
		c.run("muster compose -f " + file + " up")
	} else {
		c.run("muster service run " + file)
	}
}

// writeDefinition returns the name of the workload's file on the laptop.
func (c *cell) writeDefinition() string {
	source, err := template.ParseFiles("testdata/" + c.name + ".yaml")
	e2e.NoError(c, err)
	var text strings.Builder
	e2e.NoError(c, source.Execute(&text, c.definition))
	file := filepath.Join(c.name, c.group+".yaml")
	e2e.NoError(c, os.WriteFile(filepath.Join(c.cluster.dir, file), []byte(text.String()), 0o644))
	return file
}

// run runs a command line that must succeed, and returns all its output.
func (c *cell) run(command string) string {
	c.Helper()
	stdout, stderr, err := c.cluster.shell(c.Context(), command)
	e2e.NoError(c, err)
	c.Logf("$ %s\n%s%s", command, stderr, stdout)
	return stderr + stdout
}

// expectRejection runs a command line that must fail with a reason, which is a regular expression.
func (c *cell) expectRejection(command, reason string) {
	c.Helper()
	stdout, stderr, err := c.cluster.shell(c.Context(), command)
	if err == nil || !regexp.MustCompile(reason).MatchString(stderr) {
		c.Fatalf("%s: want an error with %q, got %v\n%s", command, reason, err, stdout)
	}
	c.Logf("$ %s\n%s", command, stderr)
}

// together runs a step once for all cells of the cluster, which must therefore call it in the same order.
func (c *cell) together(step func() error) {
	c.Helper()
	e2e.NoError(c, c.steps.do(step))
}

func (c *cell) runTogether(commands ...string) {
	c.Helper()
	c.together(func() error { return c.cluster.runAll(commands...) })
}

// target returns the arguments that select the workload's data from shop1.
func (c *cell) target() string {
	switch c.name {
	case global:
		return c.volume + " --node " + shop1
	case replicas, quorum:
		return c.volume + " --index " + c.from(shop1)[0].index
	}
	return c.volume
}

// from returns the clients whose data was on a node at first.
func (c *cell) from(node string) []*stream {
	return slices.DeleteFunc(slices.Clone(c.clients), func(s *stream) bool { return s.home != node })
}

// except returns the clients whose data was not on a node at first.
func (c *cell) except(node string) []*stream {
	return slices.DeleteFunc(slices.Clone(c.clients), func(s *stream) bool { return s.home == node })
}

// await repeats an attempt until it succeeds.
func (c *cell) await(what string, timeout time.Duration, attempt func() error) {
	c.Helper()
	var last error
	late := testbed.AwaitFor(c.Context(), timeout, what, func() bool {
		last = attempt()
		return last == nil
	})
	if late != nil {
		c.Fatal(errors.Join(late, last))
	}
}

// write adds one acknowledged row for each client.
func (c *cell) write(clients []*stream) {
	c.Helper()
	for _, s := range clients {
		c.await("a write of "+s.name, testbed.Timeout, func() error { return s.put(c.Context(), c.cluster) })
	}
}

// whileWriting runs a function while all clients write.
func (c *cell) whileWriting(do func()) {
	ctx, stop := context.WithCancel(c.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for _, s := range c.clients {
		writers.Go(func() { s.writeUntilDone(ctx, c.cluster) })
	}
	do()
}

// read returns the first response of each service that mounts a client's file. It waits for the service, but never for
// better data, so it also notices an instance that has started empty for a moment.
func (c *cell) read(s *stream) []response {
	c.Helper()
	responses := make([]response, max(1, len(s.ports)))
	for n := range responses {
		c.await("the rows of "+s.name, testbed.Timeout, func() (err error) {
			responses[n], err = s.request(c.Context(), c.cluster, n, "get "+s.file)
			return err
		})
		for _, row := range responses[n].rows {
			if !strings.HasPrefix(row, s.name+"-") && row != localRow && row != scheduledRow {
				c.Fatalf("%s has the foreign row %q", s.name, row)
			}
		}
	}
	return responses
}

// verify checks that the application has all acknowledged rows of the clients, and accepts more.
func (c *cell) verify(clients []*stream) {
	c.Helper()
	for _, s := range clients {
		for _, r := range c.read(s) {
			if lost := absent(s.written, r.rows); len(lost) > 0 {
				c.Fatalf("%s has lost %d of %d acknowledged rows, first %v", s.name, len(lost), len(s.written), lost[0])
			}
		}
		c.Logf("%s has all %d acknowledged rows", s.name, len(s.written))
	}
	c.write(clients)
}

// verifyUpTo checks that the data from shop1 has the rows from before a copy's time, and that all other data is
// complete. It returns the later writes that are missing, which the clients then no longer expect.
func (c *cell) verifyUpTo(copied time.Time) (missing []write) {
	c.Helper()
	for _, s := range c.from(shop1) {
		lost := absent(s.written, c.read(s)[0].rows)
		if len(lost) > 0 && lost[0].time.Before(copied) {
			c.Fatalf("%s has lost %v, although its copy is from %v", s.name, lost[0], copied.Local())
		}
		s.written = slices.DeleteFunc(s.written, func(w write) bool { return slices.Contains(lost, w) })
		missing = append(missing, lost...)
	}
	c.Logf("the copy lacks %d later rows", len(missing))
	c.verify(c.clients)
	return missing
}

func (c *cell) logDiagnostics() {
	if !c.Failed() {
		return
	}
	show := "muster service show /" + c.volume
	if c.name == job {
		show = "muster job show " + c.streams[0].job
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for _, command := range []string{"muster status", show, "muster volume show " + c.volume} {
		stdout, stderr, _ := c.cluster.shell(ctx, command) // stderr has the error
		c.Logf("$ %s\n%s%s", command, stderr, stdout)
	}
}
