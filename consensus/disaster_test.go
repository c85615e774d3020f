package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/offers/registry"
)

// awaitExit waits for a node's Run to return on its own, and removes the node from the cluster.
func (c *cluster) awaitExit(id string) error {
	c.t.Helper()
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	select {
	case err := <-n.end:
		n.stop()
		return err
	case <-time.After(10 * time.Second):
		c.t.Fatalf("%s did not stop", id)
		return nil
	}
}

// used returns the number of bytes written to a node's log segment. The rest of the file is zeros.
func used(t *testing.T, dir string) int {
	t.Helper()
	b, err := os.ReadFile(segment(t, dir))
	if err != nil {
		t.Fatal(err)
	}
	return len(bytes.TrimRight(b, "\x00"))
}

// flip corrupts one byte of a node's log.
func flip(t *testing.T, dir string, at int) {
	t.Helper()
	f, err := os.OpenFile(segment(t, dir), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, int64(at)); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x5a
	if _, err := f.WriteAt(b, int64(at)); err != nil {
		t.Fatal(err)
	}
}

func TestVoterWithCorruptLogRecoversFromPeers(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		st := c.leader(time.Second).Status()
		w := c.write()
		time.Sleep(3 * time.Second)
		victim := other(st.Voters, st.Node)
		c.kill(victim)
		flip(t, c.dir(victim), used(t, c.dir(victim))/2)
		c.run(victim)
		if err := c.awaitExit(victim); !errors.Is(err, ErrDamaged) {
			t.Fatalf("got %v", err)
		}
		aside, err := MoveLogAside(c.dir(victim))
		if err != nil {
			t.Fatal(err)
		}
		if list, err := os.ReadDir(aside); err != nil || len(list) == 0 {
			t.Errorf("aside: %v %v", list, err)
		}
		n := c.run(victim)
		synctest.Wait()
		if !n.Status().LogLost {
			t.Error("Status().Lost = false after the log was corrupted, want true")
		}
		c.until(10*time.Second, "the node's log to recover",
			func() bool { return !n.Status().LogLost && n.Status().Term > 0 })
		c.settled(10*time.Second, 3, 0)
		acked := w.end()
		time.Sleep(time.Second)
		c.requireOps(n, acked)
		reasons := ""
		for _, e := range c.leader(time.Second).Status().Events {
			reasons += e.Reason + "\n"
		}
		if !strings.Contains(reasons, "has lost its log") {
			t.Errorf("the leader's events do not mention the lost log: %s", reasons)
		}
		// After the recovery, the next restart must not report a lost log.
		c.kill(victim)
		if n = c.run(victim); n.Status().LogLost {
			t.Error("the node still reports a lost log after a restart")
		}
		c.settled(10*time.Second, 3, 0)
	})
}

// A node that has lost its log must not vote for a candidate whose log is out of date. Electing such a candidate could
// lose a committed entry that only one other voter still stores.
func TestNodeWithLostLogDoesNotVote(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		n := c.leader(time.Second)
		st := n.Status()
		lost := other(st.Voters, st.Node)
		behind := ""
		for _, m := range st.Voters {
			if m.ID != st.Node && m.ID != lost {
				behind = m.ID
			}
		}
		c.kill(behind)
		if err := propose(n, memberOp("precious")); err != nil {
			t.Fatal(err)
		}
		c.kill(lost)
		c.kill(st.Node)
		if _, err := MoveLogAside(c.dir(lost)); err != nil {
			t.Fatal(err)
		}
		c.run(lost)
		c.run(behind)
		for range 60 {
			time.Sleep(500 * time.Millisecond)
			for _, n := range c.all() {
				if s := n.Status(); s.Role == Leader {
					t.Fatalf("%s became leader although it lacks committed entries, want it to stay a follower", s.Node)
				}
			}
		}
		c.run(st.Node)
		c.requireOps(c.leader(20*time.Second), []string{"precious"})
		c.until(20*time.Second, "no node to report a lost log", func() bool {
			return !slices.ContainsFunc(c.all(), func(n *node) bool { return n.Status().LogLost })
		})
		c.settled(20*time.Second, 3, 0)
	})
}

// A flipped byte anywhere in the committed log must either be detected or have no effect.
func TestFlippedLogByteIsDetectedOrHarmless(t *testing.T) {
	whole := t.TempDir()
	var acked []string
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.root = whole
		n := c.run("n1", initOp())
		c.leader(time.Second)
		for i := range 30 {
			acked = append(acked, fmt.Sprint("m", i))
			if err := propose(n, memberOp(acked[i])); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * highWaterInterval)
		c.kill("n1")
	})
	random, written := rand.New(rand.NewPCG(1, 2)), used(t, filepath.Join(whole, "n1"))
	dir := filepath.Join(isolatetest.MemoryDir(t), "copy")
	noticed := 0
	for range 60 {
		if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(filepath.Join(whole, "n1")))); err != nil {
			t.Fatal(err)
		}
		at := random.IntN(written)
		flip(t, dir, at)
		kept, err := Read(dir)
		switch {
		case errors.Is(err, ErrDamaged):
			noticed++
		case err != nil:
			t.Errorf("byte %d: %v", at, err)
		default:
			for _, id := range acked {
				if kept.State.Member(id) == nil {
					t.Fatalf("corrupting byte %d removed member %s from the state without causing an error",
						at, id)
				}
			}
		}
	}
	if noticed < 40 {
		t.Errorf("only %d of 60 corruptions were detected", noticed)
	}
}

// A write that was in progress during a crash was never acknowledged, so it can be discarded.
func TestTornLogTailIsTruncated(t *testing.T) {
	dir := founded(t)
	if err := runUntilLeader(t, dir); err != nil {
		t.Fatal(err)
	}
	path := segment(t, dir)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	used := len(bytes.TrimRight(b, "\x00"))
	used += -used & 7 // frames are aligned to 8 bytes
	copy(b[used:], []byte{1, 0, 0, 0, 200, 0, 0, 0, 'h', 'a', 'l', 'f'})
	write(t, path, b)
	if err := runUntilLeader(t, dir); err != nil {
		t.Fatal(err)
	}
	kept, err := Read(dir)
	if err != nil || kept.State.Member("n1") == nil {
		t.Errorf("%+v %v", kept, err)
	}
}

func bulky(id string) *registry.Op {
	op := memberOp(id)
	name := strings.Repeat("x", 100)
	op.GetAdmitMember().Name = &name
	return op
}

func TestVoterWithFullDiskIsReplacedAndRejoins(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SYS_ADMIN)
	for name, leads := range map[string]bool{"a follower": false, "the leader": true} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) { testFullDisk(t, leads) })
		})
	}
}

func testFullDisk(t *testing.T, leads bool) {
	c := newCluster(t, nil)
	full := "n3"
	if leads {
		full = "n1" // n1 bootstraps the cluster, so it is the leader
	}
	disk(t, c.dir(full), 24<<20)
	defer c.stop(full) // stop the node before its disk is unmounted
	c.grow(4, 3, 1)
	c.until(20*time.Second, "the vote", func() bool { return isMember(c.leader(time.Second).Status().Voters, full) })
	before := c.leader(time.Second)
	ballast := filepath.Join(c.dir(full), "ballast")
	fill(t, ballast)
	var acked []string
	next := 0
	add := func() error {
		id := fmt.Sprint(next, strings.Repeat("-", 60<<10))
		next++
		err := propose(c.leader(10*time.Second), bulky(id))
		if err == nil {
			acked = append(acked, id)
		}
		return err
	}
	for c.nodes[full].Status().Fault == nil {
		if next > 400 {
			t.Fatal("expected the disk to be full after 400 writes, but it still accepts writes")
		}
		_ = add() // may fail, because the leader's disk may be the full one
	}
	t.Log(c.nodes[full].Status().Fault)
	if err := c.nodes[full].Status().Fault; !errors.Is(err, ErrStorage) || !strings.Contains(err.Error(), c.dir(full)) && !strings.Contains(err.Error(), "store") {
		t.Errorf("Status().Fault = %v, want an ErrStorage that names the data directory or the store", err)
	}
	now := c.leader(5 * time.Second)
	if leads && now == before {
		t.Error("the node with a full disk is still the leader")
	}
	c.until(20*time.Second, "three voters without the failed node", func() bool {
		st := c.leader(time.Second).Status()
		return len(st.Voters) == 3 && !isMember(st.Voters, full)
	})
	if err := add(); err != nil {
		t.Errorf("the remaining nodes failed to commit: %v", err)
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	c.until(40*time.Second, "its return", func() bool {
		st := c.leader(time.Second).Status()
		return c.nodes[full].Status().Fault == nil && isMember(st.Standbys, full) && c.lag(st) == 0
	})
	time.Sleep(time.Second)
	c.requireOps(c.nodes[full], acked)
}

// disk mounts a tmpfs of the given size on dir.
func disk(t *testing.T, dir string, size int) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=700", size)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// fill writes to path until the file system is full.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for {
		if _, err := f.Write(make([]byte, 64<<10)); errors.Is(err, unix.ENOSPC) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// A leader with a hung disk must be replaced. Otherwise it would keep sending heartbeats without committing anything.
func TestLeaderWithHungDiskIsReplaced(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		hung := c.leader(time.Second)
		answers, written := make(chan struct{}), make(chan error)
		go func() {
			written <- hung.running.Load().store.log.write("what hangs", func() error { <-answers; return nil })
		}()
		next := c.leader(2*diskHangTimeout, hung.Status().Node)
		if err := hung.Status().Fault; !errors.Is(err, ErrDiskHung) {
			t.Errorf("fault = %v, want ErrHangs", err)
		}
		if err := propose(next, memberOp("new")); err != nil {
			t.Errorf("the remaining nodes failed to commit: %v", err)
		}
		close(answers)
		if err := <-written; err != nil {
			t.Error(err)
		}
		c.until(5*time.Second, "its return", func() bool { return hung.Status().Fault == nil && c.lag(c.leader(time.Second).Status()) == 0 })
	})
}
