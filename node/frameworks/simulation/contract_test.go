package simulation

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// Both nodes of a contract case have these persistent volumes. No task has used them.
var (
	dataVolume      = wire.Volume{Role: "shop", ID: "data", Path: "data"}
	logVolume       = wire.Volume{Role: "shop", ID: "log", Path: "log"}
	contractVolumes = []wire.Volume{dataVolume, logVolume}
)

// Copies of one group volume.
var (
	firstCopy  = wire.Volume{ID: "_shop/files#00000001", Path: "files"}
	secondCopy = wire.Volume{ID: "_shop/files#00000002", Path: "files"}
	thirdCopy  = wire.Volume{ID: "_shop/files#00000003", Path: "files"}
)

// TestSimulatedNodeRespondsLikeTheRealServer runs each case on both, with the same expectations.
func TestSimulatedNodeRespondsLikeTheRealServer(t *testing.T) {
	kinds := map[string]func(*testing.T) (source, target contractNode){"simulated": newSimulatedNodes, "real": newRealNodes}
	for name, run := range map[string]func(*contract){
		"check":                  (*contract).testCheck,
		"idle":                   (*contract).testIdle,
		"fill":                   (*contract).testFill,
		"standby copy":           (*contract).testStandbyCopy,
		"diverged copy":          (*contract).testDivergedCopy,
		"damaged copy":           (*contract).testDamagedCopy,
		"deleted source":         (*contract).testDeletedSource,
		"delayed writer":         (*contract).testDelayedWriter,
		"backup and restore":     (*contract).testBackupAndRestore,
		"archive of a write set": (*contract).testArchiveOfWriteSet,
		"snapshot":               (*contract).testSnapshot,
		"arrange":                (*contract).testArrange,
		"move of a group volume": (*contract).testGroupVolumeMove,
	} {
		for kind, newNodes := range kinds {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := &contract{T: t, sequence: 10}
					c.source, c.target = newNodes(t)
					run(c)
				})
			})
		}
	}
}

// A contract is one run of a case.
type contract struct {
	*testing.T
	source, target contractNode
	sequence       uint64
}

// The outcomes of a request, as outcomeOfRequest names them.
const (
	succeeds  = "success"
	transient = "error"
	rejected  = "error permanent"
	missing   = "error missing"
	outdated  = "error permanent outdated"
	damaged   = "error damaged"
	inUse     = "error in-use"
)

// outcomeOfRequest returns the properties of an error on which the worker acts.
func outcomeOfRequest(err error) string {
	if err == nil {
		return succeeds
	}
	words := []string{"error"}
	if e, ok := errors.AsType[*wire.Error](err); ok {
		names := []string{"missing", "permanent", "outdated", "damaged", "in-use", "replaced"}
		for n, set := range []bool{e.Missing, e.Permanent, e.Outdated, e.Damaged, e.InUse, e.Replaced} {
			if set {
				words = append(words, names[n])
			}
		}
	}
	return strings.Join(words, " ")
}

func (c *contract) open(n contractNode, v wire.Volume, r wire.Request) contractStream {
	c.sequence++
	r.Sequence = cmp.Or(r.Sequence, c.sequence)
	r.Volumes = []wire.Volume{v}
	return n.open(r)
}

func (c *contract) await(want string, s contractStream) wire.Result {
	c.Helper()
	result, err := s.await(io.Discard)
	if got := outcomeOfRequest(err); got != want {
		c.Fatalf("got %s (%v), want %s", got, err, want)
	}
	return result
}

func (c *contract) call(want string, n contractNode, v wire.Volume, r wire.Request) wire.Result {
	c.Helper()
	s := c.open(n, v, r)
	defer s.Close()
	return c.await(want, s)
}

func (c *contract) equal(what string, got, want any) {
	c.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// startWriter starts a task on a volume of the source, which writes a value.
func (c *contract) startWriter(v wire.Volume, generation, value uint64) {
	c.source.setUser(v, generation, true)
	c.source.disk(v).write(value)
}

// pass sends r to the target while the source publishes a volume, and those in r.With.
func (c *contract) pass(want string, from, to wire.Volume, r wire.Request) wire.Result {
	c.Helper()
	r.Ticket = fmt.Sprint("ticket", c.sequence)
	r.ForFill = r.Operation == wire.Fill
	export := c.open(c.source, from, wire.Request{
		Operation: wire.Publish, Peer: c.target.peer(), Ticket: r.Ticket, With: r.With, PassOptions: r.PassOptions,
	})
	defer export.Close()

	r.Lineages = c.await(succeeds, export).Lineages
	r.Peer = c.source.peer()
	r.Sources = []wire.Volume{from}
	for _, other := range r.With {
		r.Sources = append(r.Sources, other.Volume)
	}
	return c.call(want, c.target, to, r)
}

func second(n int) time.Time { return epoch.Add(time.Duration(n) * time.Second) }

func follow(at int) wire.Request { return wire.Request{Operation: wire.Follow, Time: second(at)} }

func (c *contract) state(n contractNode, v wire.Volume) wire.Result {
	c.Helper()
	return c.call(succeeds, n, v, wire.Request{Operation: wire.Check})
}

func (c *contract) list(service string) (all []backups.Backup) {
	c.Helper()
	s := c.source.open(wire.Request{Operation: wire.List, Service: service, Store: &wire.Store{Location: "/backups"}})
	defer s.Close()
	var text bytes.Buffer
	must(s.await(&text))
	if err := json.Unmarshal(text.Bytes(), &all); err != nil {
		c.Fatal(err)
	}
	return all
}

func (c *contract) testCheck() {
	c.call(missing, c.source, wire.Volume{Role: "shop", ID: "unknown"}, wire.Request{Operation: wire.Check})
	c.equal("unused generation", c.state(c.source, dataVolume).Generation, 0)

	c.startWriter(dataVolume, 3, 1)
	c.equal("generation", c.state(c.source, dataVolume).Generation, 3)
	c.call(succeeds, c.source, dataVolume, wire.Request{Operation: wire.Check, Generation: 3})
	c.call(outdated, c.source, dataVolume, wire.Request{Operation: wire.Check, Generation: 2})
	with := []wire.Companion{{Volume: dataVolume, Generation: 1}}
	c.call(outdated, c.source, logVolume, wire.Request{Operation: wire.Check, Generation: 3, With: with})
}

func (c *contract) testIdle() {
	c.startWriter(dataVolume, 1, 1)
	fence := wire.Request{Operation: wire.Idle, Generation: 2}
	c.call(transient, c.source, dataVolume, fence)
	c.equal("generation in use", c.state(c.source, dataVolume).Generation, 1)

	c.source.setUser(dataVolume, 0, false)
	c.call(succeeds, c.source, dataVolume, fence)
	c.equal("fenced generation", c.state(c.source, dataVolume).Generation, 2)
	c.call(outdated, c.source, dataVolume, wire.Request{Operation: wire.Idle, Generation: 1})
}

func (c *contract) testFill() {
	c.startWriter(dataVolume, 1, 1)
	fill, download := wire.Request{Operation: wire.Fill}, wire.Request{Operation: wire.Backup, Service: "/db"}
	c.call(rejected, c.target, dataVolume, download) // it is blank
	c.pass(succeeds, dataVolume, dataVolume, fill)
	c.call(succeeds, c.target, dataVolume, download)
	c.equal("data", c.target.disk(dataVolume).read(), 1)
	c.equal("lineages", c.state(c.target, dataVolume).Lineages, c.state(c.source, dataVolume).Lineages)
	c.call(rejected, c.target, dataVolume, wire.Request{Operation: wire.Settle}) // it is no standby copy

	c.source.disk(dataVolume).write(2)
	fill.Stopped = true
	c.pass(transient, dataVolume, dataVolume, fill)
	c.source.setUser(dataVolume, 0, false)
	c.pass(succeeds, dataVolume, dataVolume, fill)
	c.equal("last data", c.target.disk(dataVolume).read(), 2)

	c.target.setUser(dataVolume, 1, true)
	c.pass(outdated, dataVolume, dataVolume, fill)
}

func (c *contract) testStandbyCopy() {
	c.startWriter(dataVolume, 1, 1)
	unpublished := follow(1)
	unpublished.Peer = c.source.peer()
	unpublished.Sources, unpublished.Lineages = []wire.Volume{dataVolume}, c.state(c.source, dataVolume).Lineages
	c.call(transient, c.target, dataVolume, unpublished)
	for _, operation := range []string{wire.Settle, wire.VerifyCopy, wire.Publish, wire.Backup} {
		c.call(rejected, c.target, dataVolume, wire.Request{Operation: operation})
	}

	c.pass(succeeds, dataVolume, dataVolume, follow(2))
	c.source.disk(dataVolume).write(2)
	c.equal("data before the next pass", c.target.disk(dataVolume).read(), 1)
	c.pass(succeeds, dataVolume, dataVolume, follow(3))
	c.equal("data", c.target.disk(dataVolume).read(), 2)
	c.equal("time", c.call(succeeds, c.target, dataVolume, wire.Request{Operation: wire.Settle}).Time.UTC(), second(3))
	c.pass(rejected, dataVolume, dataVolume, wire.Request{Operation: wire.Fill})

	c.target.setUser(dataVolume, 3, true)
	c.equal("time of a used copy", c.state(c.target, dataVolume).Time, time.Time{})
	c.pass(outdated, dataVolume, dataVolume, follow(4))
}

func (c *contract) testDivergedCopy() {
	c.startWriter(dataVolume, 1, 1)
	c.startWriter(logVolume, 1, 2)
	c.pass(succeeds, dataVolume, dataVolume, follow(1))
	c.pass(outdated, logVolume, dataVolume, follow(2))
	c.equal("data", c.target.disk(dataVolume).read(), 1)
}

func (c *contract) testDamagedCopy() {
	c.startWriter(dataVolume, 1, 1)
	c.pass(succeeds, dataVolume, dataVolume, follow(1))
	verify := wire.Request{Operation: wire.VerifyCopy}
	c.call(succeeds, c.target, dataVolume, verify)

	c.target.disk(dataVolume).damage()
	c.equal("damaged before a check", c.state(c.target, dataVolume).Damaged, false)
	c.call(damaged, c.target, dataVolume, verify)
	c.equal("damaged", c.state(c.target, dataVolume).Damaged, true)
	store := &wire.Store{Location: "/backups"}
	c.call(damaged, c.target, dataVolume, wire.Request{Operation: wire.Backup, Service: "/db", Store: store, FromCopy: true})
	c.equal("repaired", c.pass(succeeds, dataVolume, dataVolume, follow(2)).Repaired, true)
	c.call(succeeds, c.target, dataVolume, verify)

	c.target.disk(dataVolume).damage()
	compare := follow(3)
	compare.Compare = true
	c.pass(succeeds, dataVolume, dataVolume, compare)
	c.call(succeeds, c.target, dataVolume, verify)
}

func (c *contract) testDeletedSource() {
	c.arrange(succeeds, c.source, firstCopy, wire.Adopt, 1)
	c.source.disk(firstCopy).write(1)
	c.arrange(succeeds, c.target, secondCopy, wire.Create, 1)
	c.pass(succeeds, firstCopy, secondCopy, follow(1))

	r := follow(2)
	r.Ticket = "ticket"
	r.Peer = c.source.peer()
	r.Sources = []wire.Volume{firstCopy}
	export := c.open(c.source, firstCopy, wire.Request{Operation: wire.Publish, Peer: c.target.peer(), Ticket: r.Ticket})
	defer export.Close()
	r.Lineages = c.await(succeeds, export).Lineages

	c.arrange(succeeds, c.source, firstCopy, wire.Discard, 1)
	c.call(transient, c.target, secondCopy, r)
	c.equal("data", c.target.disk(secondCopy).read(), 1)
}

func (c *contract) testDelayedWriter() {
	c.startWriter(dataVolume, 1, 1)
	c.pass(succeeds, dataVolume, dataVolume, follow(1))
	delayed := follow(2)
	delayed.Sequence = c.sequence + 1
	c.sequence++
	c.call(succeeds, c.target, dataVolume, wire.Request{Operation: wire.Settle})

	c.source.disk(dataVolume).write(2)
	c.pass(transient, dataVolume, dataVolume, delayed)
	c.equal("data", c.target.disk(dataVolume).read(), 1)
}

func restoreFrom(location, service string) wire.Request {
	return wire.Request{Operation: wire.Restore, Service: service, Store: &wire.Store{Location: location}}
}

func (c *contract) testBackupAndRestore() {
	c.call(rejected, c.target, logVolume, restoreFrom("/backups", "/db"))
	c.source.setUser(dataVolume, 1, true)
	store := &wire.Store{Location: "/backups", Scheduled: true, Keep: 2}
	var locations []string
	for n := range 3 {
		c.source.disk(dataVolume).write(uint64(n + 1))
		c.pass(succeeds, dataVolume, dataVolume, follow(n))
		backup := wire.Request{Operation: wire.Backup, Service: "/db", Store: store, FromCopy: true}
		result := c.call(succeeds, c.target, dataVolume, backup)
		c.equal("time of a copy's backup", result.Time, second(n))
		locations = append(locations, result.Location)
	}
	listed := c.list("/db")
	c.equal("retained backups", len(listed), 2)
	c.equal("oldest", "/backups/"+listed[0].Name(), locations[1])

	c.call(rejected, c.target, logVolume, restoreFrom(locations[0], "/db"))
	c.call(succeeds, c.target, logVolume, restoreFrom(locations[1], "/db"))
	c.equal("named data", c.target.disk(logVolume).read(), 2)
	latest := c.call(succeeds, c.target, logVolume, restoreFrom("/backups", "/db"))
	c.equal("latest data", c.target.disk(logVolume).read(), 3)
	c.equal("location", latest.Location, locations[2])
	c.equal("lineage", latest.Lineage, backups.BranchLineage(listed[1].Lineage, logVolume.ID))

	c.call(rejected, c.target, dataVolume, restoreFrom("/backups", "/db")) // a standby copy
	c.call(outdated, c.source, dataVolume, restoreFrom("/backups", "/db"))
}

func (c *contract) testArchiveOfWriteSet() {
	c.startWriter(dataVolume, 1, 1)
	c.startWriter(logVolume, 1, 2)
	with := []wire.Companion{{Volume: logVolume}}
	backup := wire.Request{
		Operation: wire.Backup, Service: "/shop/db", Store: &wire.Store{Location: "/backups"}, FromCopy: true, With: with,
		Parts: []wire.Part{{Service: "/shop/@log", Volumes: []wire.Volume{logVolume}, Store: &wire.Store{}}},
	}
	c.pass(succeeds, dataVolume, dataVolume, follow(1))
	c.pass(succeeds, logVolume, logVolume, follow(2))
	c.call(transient, c.target, dataVolume, backup) // the copies are from different instants

	common := follow(3)
	common.With = with
	lineages := c.pass(succeeds, dataVolume, dataVolume, common).Lineages
	result := c.call(succeeds, c.target, dataVolume, backup)
	c.equal("lineages", result.Lineages, lineages)
	c.equal("backups of the part", c.list("/shop/@log"), []backups.Backup{{
		Service: "/shop/@log", Time: second(3), Lineage: lineages[1], Manual: true, Verified: true,
		Archive: path.Base(result.Location),
	}})

	c.arrange(succeeds, c.target, firstCopy, wire.Create, 1)
	c.call(succeeds, c.target, firstCopy, restoreFrom("/backups", "/shop/@log"))
	c.equal("data of the part", c.target.disk(firstCopy).read(), 2)
}

func (c *contract) testSnapshot() {
	c.startWriter(dataVolume, 1, 1)
	c.startWriter(logVolume, 1, 2)
	snapshot := c.open(c.source, dataVolume, wire.Request{
		Operation: wire.Snapshot, Ticket: "ticket", With: []wire.Companion{{Volume: logVolume}},
	})
	defer snapshot.Close()
	c.await(succeeds, snapshot)

	c.source.disk(logVolume).write(3)
	backup := wire.Request{Operation: wire.Backup, Service: "/db", Ticket: "ticket", Store: &wire.Store{Location: "/backups"}}
	first := c.call(succeeds, c.source, dataVolume, backup)
	backup.Service = "/log"
	c.equal("time", c.call(succeeds, c.source, logVolume, backup).Time, first.Time)
	c.call(succeeds, c.target, logVolume, restoreFrom("/backups", "/log"))
	c.equal("data", c.target.disk(logVolume).read(), 2)

	backup.Ticket = "other"
	c.call(transient, c.source, logVolume, backup)
}

func (c *contract) arrange(want string, n contractNode, v wire.Volume, action string, generation uint64) wire.Result {
	c.Helper()
	place := &wire.Arrangement{Action: action, Installed: true}
	return c.call(want, n, v, wire.Request{Operation: wire.Arrange, Arrangement: place, Generation: generation})
}

// expectCopies describes each copy by the last digit of its ID, its generation and its state.
func (c *contract) expectCopies(n contractNode, want ...string) {
	c.Helper()
	var got []string
	for _, listed := range c.arrange(succeeds, n, wire.Volume{}, wire.ListShelved, 0).Shelved {
		text := fmt.Sprintf("%s at %d", listed.ID[len(listed.ID)-1:], listed.Generation)
		if listed.Installed {
			text += " installed"
		}
		if listed.InUse {
			text += " in use"
		}
		if !listed.Time.IsZero() {
			text += " complete"
		}
		got = append(got, text)
	}
	slices.Sort(got)
	c.equal("copies", got, want)
}

func (c *contract) testArrange() {
	n := c.source
	c.arrange(missing, n, firstCopy, wire.Install, 1)
	recall := &wire.Arrangement{Action: wire.Create, Used: true}
	c.call(missing, n, firstCopy, wire.Request{Operation: wire.Arrange, Arrangement: recall})
	c.equal("adopted generation", c.arrange(succeeds, n, firstCopy, wire.Adopt, 1).Generation, 1)
	c.arrange(succeeds, n, secondCopy, wire.Create, 1)
	c.startWriter(firstCopy, 0, 1)
	c.expectCopies(n, "1 at 1 installed in use", "2 at 0")
	c.arrange(inUse, n, firstCopy, wire.Shelve, 1)
	c.arrange(inUse, n, secondCopy, wire.Install, 3)

	n.setUser(firstCopy, 0, false)
	c.arrange(outdated, n, secondCopy, wire.Install, 1)
	c.arrange(succeeds, n, secondCopy, wire.Install, 3)
	c.expectCopies(n, "1 at 1", "2 at 3 installed")
	c.arrange(transient, n, firstCopy, wire.Adopt, 1) // a delayed request
	c.equal("newer generation", c.arrange(succeeds, n, secondCopy, wire.Discard, 1).Generation, 3)

	c.arrange(succeeds, n, firstCopy, wire.Discard, 1)
	c.expectCopies(n, "2 at 3 installed")
	c.arrange(outdated, n, firstCopy, wire.Install, 1)
	c.arrange(missing, n, firstCopy, wire.Shelve, 1)
}

func (c *contract) testGroupVolumeMove() {
	c.arrange(succeeds, c.source, firstCopy, wire.Adopt, 1)
	c.startWriter(firstCopy, 0, 1)
	c.pass(missing, firstCopy, secondCopy, follow(1))
	c.arrange(succeeds, c.target, secondCopy, wire.Create, 1)
	c.pass(succeeds, firstCopy, secondCopy, follow(2))
	c.expectCopies(c.target, "2 at 0 complete")

	fence := wire.Request{Operation: wire.Idle, Generation: 2}
	c.call(transient, c.source, firstCopy, fence)
	c.source.setUser(firstCopy, 0, false)
	c.call(succeeds, c.source, firstCopy, fence)
	c.arrange(succeeds, c.source, firstCopy, wire.Shelve, 2)
	c.arrange(succeeds, c.target, secondCopy, wire.Install, 3)
	c.expectCopies(c.source, "1 at 2")
	c.expectCopies(c.target, "2 at 3 installed")
	c.equal("data", c.target.disk(secondCopy).read(), 1)

	// The source creates the volume empty only after its copy has been deleted.
	c.arrange(transient, c.source, thirdCopy, wire.Adopt, 1)
	c.arrange(succeeds, c.source, firstCopy, wire.Discard, 2)
	c.arrange(succeeds, c.source, thirdCopy, wire.Adopt, 1)
	c.expectCopies(c.source, "3 at 1 installed")
}
