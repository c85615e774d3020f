package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/isolate/isolatetest"
	"muster/isolate/volume/lineage"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// beginCopy starts to copy "old" to "new". It returns a function that writes to the source and runs a pass.
func (n *testNode) beginCopy() (pass func(content string) error) {
	var serving sync.WaitGroup
	n.t.Cleanup(serving.Wait)
	n.cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		near, far := net.Pipe()
		serving.Go(func() { _ = n.Serve(ctx, far, "target") }) // the pass reports a failure
		return near, nil
	}
	previous, sequence := "", uint64(0)
	return func(content string) error {
		check(n.t, os.WriteFile(n.path("old/log"), []byte(content), 0o600))
		publish := wire.Request{Operation: wire.Publish, Peer: "target", Ticket: rand.Text()}
		publish.ForFill = true
		conn := n.open("leader", "old", publish)
		defer conn.Close()
		published, err := wire.NewReader(conn).Await(nil, nil)
		check(n.t, err)
		sequence++
		result, err := n.call("new", wire.Request{
			Operation: wire.Fill, Ticket: publish.Ticket, Sources: []wire.Volume{{ID: "old", Path: "data"}},
			Lineages: published.Lineages, Previous: previous, Sequence: sequence,
		}, nil)
		previous = result.Pass
		return err
	}
}

func TestReportedPassSurvivesAPowerCutWithItsLineage(t *testing.T) {
	disk, cut := isolatetest.PowerCutDisk(t)
	n, target := newTestNode(t), filepath.Join(disk, "new")
	check(t, errors.Join(os.Remove(n.path("new")), os.Mkdir(target, 0o755), os.Symlink(target, n.path("new")),
		lineage.Write(target, lineage.New("new"))))
	source, err := lineage.Read(n.path("old"))
	check(t, err)
	pass := n.beginCopy()
	for _, want := range []string{"first", "final"} {
		check(t, pass(want))
		after := filepath.Join(cut(), "new")
		if got, err := os.ReadFile(filepath.Join(after, "log")); string(got) != want {
			t.Errorf("the copy has %q (%v), want %q", got, err, want)
		}
		if got, err := lineage.Read(after); got != (lineage.Record{ID: "new", Lineage: source.Lineage}) {
			t.Errorf("the copy has the history %+v (%v), want the lineage %s", got, err, source.Lineage)
		}
	}
}

// launchingAgent has a task that waits to start on every volume, once launched is set.
type launchingAgent struct {
	*testNode
	launched atomic.Bool
}

func (a *launchingAgent) VolumeUsers(context.Context, uint64, []volume.Volume) ([]volume.User, error) {
	if a.launched.Load() {
		return []volume.User{{Container: "c"}}, nil
	}
	return nil, nil
}

func TestPassDoesNotOverwriteAVolumeThatATaskHasOrHad(t *testing.T) {
	for _, exited := range []bool{false, true} {
		n := newTestNode(t)
		agent := &launchingAgent{testNode: n}
		n.cfg.Agent = agent
		pass := n.beginCopy()
		check(t, pass("current"))
		if agent.launched.Store(!exited); exited {
			check(t, lineage.Write(n.path("new"), lineage.Inferred("new")))
		}
		err := pass("stale")
		if got, _ := os.ReadFile(n.path("new/log")); err == nil || string(got) != "current" {
			t.Errorf("exited=%v: the volume has %q after a pass with the error %v", exited, got, err)
		}
	}
}

func TestFencedVolumeRejectsOutdatedRequests(t *testing.T) {
	n := newTestNode(t)
	_, err := n.call("new", wire.Request{Operation: wire.Idle, Generation: 2}, nil)
	check(t, err)
	for want, requests := range map[string][]wire.Request{
		"generation 2, not 1": {{Operation: wire.Publish, Generation: 1}, {Operation: wire.Backup, Generation: 1}},
		"not overwritten":     {{Operation: wire.Restore, Store: &wire.Store{Location: n.path("backups")}}},
	} {
		for _, r := range requests {
			_, err := n.call("new", r, nil)
			if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.Outdated || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got the error %v, want %q", r.Operation, err, want)
			}
		}
	}
}

func TestCopyStopsAtTheDiskReserve(t *testing.T) {
	n := newCrampedNode(t)
	pass := n.beginCopy()
	check(t, errors.Join(pass("first"), n.fill("volumes/filler", 1100)))
	if err := pass("more"); err == nil || !strings.Contains(err.Error(), "disk_reserve") {
		t.Errorf("got %v, want the copy to stop", err)
	}
}

func TestSourceLargerThanItsVolumeErasesNoTrash(t *testing.T) {
	n := newCrampedNode(t)
	check(t, errors.Join(n.fill("volumes/trash", 100), n.fill("old/data", 2000)))
	err := n.beginCopy()("more")
	if _, erased := os.Stat(n.path("volumes/trash")); err == nil || erased != nil {
		t.Errorf("got %v for the copy and %v for the trash, want only the copy to fail", err, erased)
	}
}

func TestRequestOfTheOlderCopierIsRetried(t *testing.T) {
	for operation, permanent := range map[string]bool{"export": false, "copy": false, "unknown": true} {
		_, err := newTestNode(t).call("old", wire.Request{Operation: operation}, nil)
		if failure, ok := errors.AsType[*wire.Error](err); !ok || failure.Permanent != permanent {
			t.Errorf("%s: got %+v, want Permanent = %t", operation, failure, permanent)
		}
	}
}
