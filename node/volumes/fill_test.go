package volumes

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/node/agent/volume"
	"muster/node/volumes/wire"
)

// transfer runs a pass of Fill or Follow.
func (n *copyNode) transfer(source *copyNode, options wire.PassOptions, r wire.Request) (wire.Result, error) {
	var serving sync.WaitGroup
	defer serving.Wait()
	n.traffic.Store(0)
	n.cfg.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		serving.Go(func() { _ = source.Serve(context.Background(), far, "target") }) // the pass reports a failure
		return meteredConn{near, n}, nil
	}
	options.ForFill = r.Operation == wire.Fill
	response, done := source.open(wire.Request{Operation: wire.Publish, Peer: "target", Ticket: "t", PassOptions: options})
	defer done()
	published, err := response.Await(nil, nil)
	if err != nil {
		return published, err
	}
	if r.Ticket, r.Lineages, r.Time = "t", published.Lineages, time.Unix(1, 0); r.Sources == nil {
		r.Sources = copyVolumes
	}
	return n.call(r)
}

func (n *copyNode) expectFile(name string, want []byte) {
	n.t.Helper()
	if got, err := os.ReadFile(n.path(name)); !bytes.Equal(got, want) {
		n.t.Errorf("%s has %d bytes (%v) that differ from the expected %d", name, len(got), err, len(want))
	}
}

func (n *copyNode) expectTraffic(least, most int64) {
	n.t.Helper()
	if got := n.traffic.Load(); got < least || got > most {
		n.t.Errorf("%d bytes were transferred, want %d to %d", got, least, most)
	}
}

// addSeed creates the volume "old", with the lineage of a volume of the source and one file.
func (n *copyNode) addSeed(source *copyNode, lineageOf, name string, data []byte) (volume.Volume, []wire.Volume) {
	v := reservedVolume(n.dir, "old")
	original, err := source.Volume(copyRole, lineageOf)
	check(n.t, errors.Join(err, n.store.Create(v), n.store.SetLineage(v, original.History.Lineage),
		n.store.AdvanceGeneration(v, 2), os.WriteFile(n.path("old/"+name), data, 0o600)))
	return v, []wire.Volume{{Role: copyRole, ID: "old", Path: "a"}}
}

func TestFillFreezesNothingResumesAndLeavesTheStandbyIndex(t *testing.T) {
	source, standby, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	check(t, os.WriteFile(source.path("a/table"), randomBytes(8<<20), 0o600))
	standby.mustFollow(source, 1)
	source.onFreeze = func(bool) error { return errors.New("frozen") }
	fill := wire.Request{Operation: wire.Fill}
	target.cutAfter = 6 << 20
	if _, err := target.transfer(source, wire.PassOptions{}, fill); err == nil {
		t.Fatal("the pass was not interrupted")
	}
	target.cutAfter = 0
	result, err := target.transfer(source, wire.PassOptions{}, fill)
	check(t, errors.Join(err, source.write("last")))
	target.expectTraffic(2<<20, 3<<20)

	source.onFreeze = func(bool) error { return nil }
	standby.mustFollow(source, 2)
	standby.expectTraffic(1, 4<<10)
	source.pid.Store(0)
	fill.Previous = result.Pass
	_, err = target.transfer(source, wire.PassOptions{Stopped: true}, fill)
	if check(t, err); target.version() != "last" {
		t.Errorf("the target has %q", target.version())
	}
	target.expectTraffic(1, 4<<10)
}

func TestLastPassFailsIfATaskHasTheSource(t *testing.T) {
	for _, operation := range []string{wire.Fill, wire.Follow} {
		source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
		_, err := target.transfer(source, wire.PassOptions{Stopped: true}, wire.Request{Operation: operation})
		if err == nil || !strings.Contains(err.Error(), errInUse.Error()) {
			t.Errorf("%s: got the error %v", operation, err)
		}
	}
}

func TestFillOverwritesNoOtherData(t *testing.T) {
	for want, use := range map[string]func(*copyNode) error{
		"is a standby copy": func(*copyNode) error { return nil },
		"a task's data":     func(n *copyNode) error { return n.store.AdvanceForTask(n.own, 3) },
	} {
		source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
		target.mustFollow(source, 1)
		check(t, errors.Join(use(target), source.write("second")))
		_, err := target.transfer(source, wire.PassOptions{}, wire.Request{Operation: wire.Fill})
		if err == nil || !strings.Contains(err.Error(), want) || target.version() != "first" {
			t.Errorf("got %q and the error %v, want %q", target.version(), err, want)
		}
	}
}

func TestComparingPassRepairsADecayedCopy(t *testing.T) {
	source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	target.mustFollow(source, 1)
	check(t, os.WriteFile(target.path("a/1"), []byte("f1rst"), 0o600))
	_, err := target.transfer(source, wire.PassOptions{Compare: true}, wire.Request{Operation: wire.Follow})
	check(t, err)
	target.expectSettled(1, "first")
}

func TestFirstPassStartsFromASeedAndLeavesItUnchanged(t *testing.T) {
	current := randomBytes(4 << 20)
	stranded := append([]byte("stranded"), current[8:]...)
	for _, c := range []struct {
		operation, lineageOf string
		deleted              bool
		least, most          int64
	}{
		{wire.Fill, "a", false, 1, 32 << 10},
		{wire.Follow, "a", false, 1, 32 << 10},
		{wire.Follow, "a", true, 1, 32 << 10},
		{wire.Fill, "b", false, 4 << 20, 5 << 20},
		{wire.Fill, "b", true, 4 << 20, 5 << 20},
	} {
		source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
		check(t, os.WriteFile(source.path("a/table"), current, 0o600))
		v, seeds := target.addSeed(source, c.lineageOf, "table", stranded)
		if c.deleted {
			check(t, target.store.Destroy(v))
		}
		_, err := target.transfer(source, wire.PassOptions{}, wire.Request{Operation: c.operation, Seeds: seeds})
		check(t, err)
		target.expectTraffic(c.least, c.most)
		if target.expectFile("a/table", current); !c.deleted {
			target.expectFile("old/table", stranded)
		}
	}
}

func TestSeedThatLeavesNoRoomIsDropped(t *testing.T) {
	source, target, data := newSourceNode(t, t.TempDir()), newCopyNode(t, ""), randomBytes(6<<20)
	check(t, os.WriteFile(source.path("a/early"), data, 0o600))
	_, seeds := target.addSeed(source, "a", "late", data)
	fill := wire.Request{Operation: wire.Fill, Seeds: seeds}
	_, err := target.transfer(source, wire.PassOptions{}, fill)
	if failure, ok := errors.AsType[*wire.Error](err); !ok || failure.Permanent {
		t.Fatalf("got the error %v, want one that is retried", err)
	}
	_, err = target.transfer(source, wire.PassOptions{}, fill)
	check(t, err)
	target.expectFile("a/early", data)
	target.expectFile("old/late", data)
}

func TestLastPassFailsIfATaskStartsDuringIt(t *testing.T) {
	source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	target.mustFollow(source, 1)
	source.pid.Store(0)
	check(t, source.addData("a/big", 2))
	target.beforeWrite = func() {
		if target.traffic.Load() > 100<<10 {
			source.pid.Store(1)
		}
	}
	_, err := target.transfer(source, wire.PassOptions{Stopped: true}, wire.Request{Operation: wire.Follow})
	expectError(t, err, errInUse.Error())
}

func TestFillRejectsOtherVolumesThanTheLeaderHasNamed(t *testing.T) {
	source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	swapped := []wire.Volume{copyVolumes[1], copyVolumes[0]}
	_, err := target.transfer(source, wire.PassOptions{}, wire.Request{Operation: wire.Fill, Sources: swapped})
	expectError(t, err, "other volumes")
}

// agentWithoutLineages has volumes from an earlier release.
type agentWithoutLineages struct{ *testNode }

func (a agentWithoutLineages) Volume(_, id string) (volume.Volume, error) {
	return volume.Volume{Key: id, Dir: a.path(id)}, nil
}

func TestVolumeWithoutALineageIsNoSeed(t *testing.T) {
	n := newTestNode(t)
	n.cfg.Agent = agentWithoutLineages{n}
	seeds := []wire.Volume{{ID: "old", Path: "data"}}
	c := &call{Volumes: seeds, Seeds: seeds, Lineages: []string{""}}
	if seed, err := n.openSeed(c, 0); seed != nil || err != nil {
		t.Errorf("got the seed %v and the error %v", seed, err)
	}
}

func TestFullDiskDoesNotDiscardTheProgressOfAFirstPass(t *testing.T) {
	source, target := newSourceNode(t, t.TempDir()), newCopyNode(t, t.TempDir())
	check(t, errors.Join(target.write("received"), source.addData("a/big", 1)))
	target.cfg.Reserve = 1
	_, err := target.follow(source, 1)
	if expectError(t, err, errNoHeadroom.Error()); target.version() != "received" {
		t.Errorf("the target has %q", target.version())
	}
}
