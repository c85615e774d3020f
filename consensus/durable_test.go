package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"muster/consensus/elect"
	"muster/offers/registry"
)

// writer continuously proposes operations to the current leader and records the acknowledged ones.
type writer struct {
	mu    sync.Mutex
	acked []string
	stop  chan struct{}
	done  chan struct{}
}

func (c *cluster) write() *writer {
	w := &writer{stop: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for i := 0; ; i++ {
			select {
			case <-w.stop:
				return
			case <-time.After(7 * time.Millisecond):
			}
			id := fmt.Sprint("w", i)
			for _, n := range c.all() {
				if n.Status().Role == Leader && propose(n, memberOp(id)) == nil {
					w.mu.Lock()
					w.acked = append(w.acked, id)
					w.mu.Unlock()
					break
				}
			}
		}
	}()
	return w
}

func (w *writer) end() []string {
	close(w.stop)
	<-w.done
	return w.acked
}

func (c *cluster) requireOps(n *node, ids []string) {
	c.t.Helper()
	s := n.State()
	for _, id := range ids {
		if s.Member(id) == nil {
			c.t.Fatalf("node %s has lost the committed operation %s (%d operations were committed)",
				n.Status().Node, id, len(ids))
		}
	}
}

func TestCommitsSurviveMinorityFailureAndFullRestart_Long(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		w := c.write()
		for round := range 6 {
			id := fmt.Sprintf("n%d", round%3+1)
			switch round % 2 {
			case 0:
				c.kill(id)
			case 1:
				c.net.isolate(id, true)
			}
			time.Sleep(2 * time.Second)
			if round%2 == 0 {
				c.run(id)
			} else {
				c.net.isolate(id, false)
			}
			c.settled(10*time.Second, 3, 0)
		}
		acked := w.end()
		if len(acked) < 100 {
			t.Fatalf("committed %d operations, want at least 100", len(acked))
		}
		c.requireOps(c.leader(time.Second), acked)

		for _, id := range []string{"n1", "n2", "n3"} {
			c.kill(id)
		}
		for _, id := range []string{"n1", "n2", "n3"} {
			c.run(id)
		}
		n := c.leader(5 * time.Second)
		c.requireOps(n, acked)
		time.Sleep(time.Second)
		for _, n := range c.all() {
			c.requireOps(n, acked)
		}
	})
}

func TestCommitRequiresMajority(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		st := c.leader(time.Second).Status()
		c.kill(other(st.Voters, st.Node))
		c.kill(st.Node)
		time.Sleep(10 * time.Second)
		rest := c.all()
		if len(rest) != 1 {
			t.Fatal(len(rest))
		}
		if err := propose(rest[0], memberOp("x")); !errors.Is(err, ErrNotLeader) {
			t.Errorf("got %v", err)
		}
		c.run(st.Node) // restarting one node restores the majority
		n := c.leader(10 * time.Second)
		if err := propose(n, memberOp("x")); err != nil {
			t.Error(err)
		}
	})
}

func TestSnapshotReplacesLog(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		n := c.leader(time.Second)
		var acked []string
		for i := range 50 {
			acked = append(acked, fmt.Sprint("m", i))
			if err := propose(n, memberOp(acked[i])); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		index := n.replica.configIndex()
		// Take a snapshot on every node and truncate the whole log.
		for _, n := range c.all() {
			r := n.running.Load().raft
			n.running.Load().timers.update(func(c *raft.Config) { c.TrailingLogs = 0 })
			if err := r.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}

		// A new node receives the snapshot.
		c.run("n4")
		c.settled(5*time.Second, 3, 1)
		c.until(time.Second, "the snapshot at n4", func() bool { return c.nodes["n4"].State().Member("m49") != nil })
		c.requireOps(c.nodes["n4"], acked)
		index = max(index, n.replica.configIndex())

		// All nodes restart from the snapshot, which includes the membership and its index.
		for _, id := range []string{"n1", "n2", "n3", "n4"} {
			c.stop(id)
		}
		for _, id := range []string{"n1", "n2", "n3", "n4"} {
			c.run(id)
		}
		n = c.leader(5 * time.Second)
		c.requireOps(n, acked)
		// A leader starts as soon as it has applied all operations, which can be before a later change of members.
		c.until(time.Second, "the latest Raft configuration", func() bool { return n.replica.configIndex() >= index })
		c.run("n5")
		c.settled(5*time.Second, 3, 2)
		for _, e := range n.Status().Events {
			if e.Err != "" {
				t.Errorf("%+v", e)
			}
		}
	})
}

// runUntilLeader runs a single-node quorum in real time until it becomes the leader, and then stops it.
func runUntilLeader(t *testing.T, dir string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	q := open(t, Config{Node: "n1", Dir: dir, OnLead: func(context.Context, uint64, *registry.State) { cancel() }})
	return q.Run(ctx)
}

func open(t *testing.T, cfg Config) *Quorum {
	t.Helper()
	q, err := New(cfg, newNetwork().transport(cfg.Node))
	if err != nil {
		t.Fatal(err)
	}
	return q
}

func founded(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	q := open(t, Config{Node: "n1", Dir: dir})
	defer q.tr.Listener.Close()
	if err := q.Bootstrap(initOp(), memberOp("n1")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestBootstrapHappensOnce(t *testing.T) {
	dir := founded(t)
	q := open(t, Config{Node: "n1", Dir: dir})
	defer q.tr.Listener.Close()
	if err := q.Bootstrap(initOp()); !errors.Is(err, ErrBootstrapped) {
		t.Errorf("got %v", err)
	}
	if err := runUntilLeader(t, dir); err != nil {
		t.Fatal(err)
	}
	if err := q.Bootstrap(initOp()); !errors.Is(err, ErrBootstrapped) {
		t.Errorf("got %v", err)
	}
}

func TestBootstrapResumesAfterCrash(t *testing.T) {
	dir := t.TempDir()
	q := open(t, Config{Node: "n1", Dir: dir})
	defer q.tr.Listener.Close()
	s, err := openStore(dir, q.raftLog)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.bootstrap(q.raftConfig(), nil), s.close()); err != nil {
		t.Fatal(err)
	}
	if err := q.Bootstrap(initOp()); err != nil {
		t.Fatal(err)
	}
	if err := q.Bootstrap(initOp()); !errors.Is(err, ErrBootstrapped) {
		t.Errorf("got %v", err)
	}
}

func TestBootstrapRejectsInvalidOperations(t *testing.T) {
	dir := t.TempDir()
	q := open(t, Config{Node: "n1", Dir: dir})
	defer q.tr.Listener.Close()
	if err := q.Bootstrap(removeOp("x")); !errors.Is(err, registry.ErrUnknown) {
		t.Errorf("got %v", err)
	}
	if err := q.Bootstrap(initOp()); err != nil {
		t.Error(err)
	}
}

// Raft may restart with new timeouts while the daemon is forking a child process. The child shares all of the daemon's
// open files until it calls exec. Even so, the child must not keep the data directory locked.
func TestForkedChildDoesNotKeepDataDirLocked(t *testing.T) {
	dir := founded(t)
	for range 2 {
		s, err := openStore(dir, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		childs, err := unix.Dup(int(s.lock.Fd()))
		if err = errors.Join(err, s.close()); err != nil {
			t.Fatal(err)
		}
		defer unix.Close(childs)
	}
}

func TestRunRejectsLockedDataDir(t *testing.T) {
	dir := founded(t)
	led, ended := make(chan struct{}), make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	q := open(t, Config{Node: "n1", Dir: dir, OnLead: func(ctx context.Context, _ uint64, _ *registry.State) {
		close(led)
		<-ctx.Done()
	}})
	go func() { ended <- q.Run(ctx) }()
	<-led
	if err := runUntilLeader(t, dir); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v", err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := q.Run(t.Context()); err == nil {
		t.Error("a second call to Run succeeded, want an error")
	}
}

func TestCorruptionReturnsErrDamaged(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, dir string){
		"meta": func(t *testing.T, dir string) {
			write(t, filepath.Join(dir, "log", "wal-meta.db"), bytes.Repeat([]byte("x"), 32768))
		},
		"empty meta":       func(t *testing.T, dir string) { write(t, filepath.Join(dir, "log", "wal-meta.db"), nil) },
		"garbage in a log": func(t *testing.T, dir string) { write(t, segment(t, dir), bytes.Repeat([]byte{0xff}, 65536)) },
		"empty log":        func(t *testing.T, dir string) { write(t, segment(t, dir), nil) },
		"snapshot": func(t *testing.T, dir string) {
			snap := filepath.Join(dir, "snapshots", "2-5-1")
			if err := os.MkdirAll(snap, 0o700); err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(snap, "meta.json"), []byte(`{"Version":1,"ID":"2-5-1","Index":5,"Term":2}`))
			write(t, filepath.Join(snap, "state.bin"), []byte("garbage"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := founded(t)
			if err := runUntilLeader(t, dir); err != nil {
				t.Fatal(err)
			}
			damage(t, dir)
			err := runUntilLeader(t, dir)
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), dir) {
				t.Errorf("got %v", err)
			}
			t.Log(err)
		})
	}
}

func TestRunFailsIfDataDirCannotBeCreated(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	write(t, file, nil)
	if err := runUntilLeader(t, filepath.Join(file, "dir")); err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

func TestRunCreatesDataDir(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q := open(t, Config{Node: "n1", Dir: filepath.Join(t.TempDir(), "a", "b")})
	if err := q.Run(ctx); err != nil {
		t.Error(err)
	}
}

func TestNewRejectsInvalidConfig(t *testing.T) {
	tr := newNetwork().transport("n1")
	for _, cfg := range []Config{
		{Dir: "d"}, {Node: "n"}, {Node: "n", Dir: "d", Voters: 2}, {Node: "n", Dir: "d", Voters: -1},
		{Node: "n", Dir: "d", Heartbeat: time.Millisecond},
	} {
		if _, err := New(cfg, tr); err == nil {
			t.Errorf("invalid config %+v was accepted", cfg)
		}
	}
	if _, err := New(Config{Node: "n", Dir: "d", Nodes: func() []elect.Node { return nil }}, Transport{}); err == nil {
		t.Error("an empty transport was accepted")
	}
}

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func segment(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	return files[0]
}

// Running out of file descriptors must not be reported as corruption, because a corrupt log is moved aside.
func TestFileDescriptorExhaustionIsNotCorruption(t *testing.T) {
	dir := founded(t)
	var was unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &was)
	next, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	free := uint64(next.Fd())
	_ = next.Close()
	for more := uint64(0); ; more++ {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: free + more, Max: was.Max}); err != nil {
			t.Fatal(err)
		}
		s, err := openStore(dir, newRaftLog(slog.New(slog.DiscardHandler)))
		if err == nil {
			if err := s.close(); err != nil || more == 0 {
				t.Error(more, err)
			}
			return
		}
		if !errors.Is(err, ErrStorage) {
			t.Errorf("with %d spare file descriptors: got error %v, want ErrStorage", more, err)
		}
	}
}

// The data directory must work even if its name is an invalid glob pattern.
func TestDataDirNameMayContainGlobCharacters(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a[b")
	s, err := openStore(dir, newRaftLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.close(); err != nil {
		t.Error(err)
	}
}
