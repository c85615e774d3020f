package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// A voter restarts with a corrupt log and a full disk. It reports both problems, does not disrupt the cluster, and
// votes again once it has free space.
func TestVoterRecoversFromCorruptLogAndFullDisk_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	victim := c.OtherNode(leader)
	leader.CLI("role", "weight", "set", "web", "3", "--api", leader.API())
	// Stop the daemon cleanly, so that it records the last index of its Raft log. A running daemon records the index
	// only once a second.
	if err := victim.Signal(unix.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := victim.WaitForExit(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(victim.Dir, "quorum")
	damage(t, dir)
	ballast := onSmallDisk(t, dir)

	victim.MustStart()
	e2e.Await(t, "a log message about the damaged log", func() bool { return strings.Contains(logged(victim), "damaged") })
	e2e.Await(t, "another node to report the disk fault", func() bool {
		return strings.Contains(string(leader.CLI("node", "list", "-o", "wide", "--api", leader.API())), "no space left on device")
	})
	own := string(victim.CLI("cluster", "quorum", "--api", victim.API()))
	if !strings.Contains(own, leader.Name) {
		t.Errorf("the quorum view does not name the leader: %s", own)
	}
	leader.CLI("role", "weight", "set", "db", "5", "--api", leader.API()) // the other voters can still commit this change

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the node to become a voter again", func() bool {
		q := leader.Quorum()
		taken := false
		for _, e := range q.Events {
			taken = taken || strings.Contains(e.Reason, "has lost its log")
		}
		for _, m := range q.Voters {
			if m.Name == victim.Name {
				return taken && len(q.Voters) == 3 && m.Lag == 0 && m.Why != ""
			}
		}
		return false
	})
	leader.Kill() // the remaining majority now depends on the victim's vote
	now := c.AwaitLeader()
	if text := string(now.CLI("role", "list", "--api", now.API())); !strings.Contains(text, "web") || !strings.Contains(text, "db") {
		t.Errorf("roles: %s", text)
	}
}

// damage corrupts the Raft log by flipping a byte in the middle.
func damage(t *testing.T, dir string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	text[len(bytes.TrimRight(text, "\x00"))/2] ^= 0x5a
	if err := os.WriteFile(files[0], text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// onSmallDisk moves a directory to its own file system and fills it. It returns the path of the filler file.
func onSmallDisk(t *testing.T, dir string) (ballast string) {
	t.Helper()
	was := dir + ".was"
	if err := errors.Join(os.Rename(dir, was), os.Mkdir(dir, 0o700), unix.Mount("tmpfs", dir, "tmpfs", 0, "size=32m,mode=700")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	ballast = filepath.Join(dir, "ballast")
	if err := os.CopyFS(dir, os.DirFS(was)); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	return ballast
}

// A leader that is suspended is replaced. When the old leader resumes, it still believes that it leads, but it must not
// cause any damage.
func TestFrozenLeaderIsReplacedSafely(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	gateway := c.OtherNode(leader)
	f := e2e.Subscribe(t, gateway, client.Protobuf, nil)
	before := f.Launch(gateway.IP, "before", 2, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, before...)
	f.AwaitOffered(leader.IP, true)
	dead := leaderOf(f.TakeOffer(""))
	term := gateway.Quorum().Term

	begin := time.Now()
	signalDaemon(leader, unix.SIGSTOP)
	thawed := false
	thaw := func() {
		if !thawed {
			signalDaemon(leader, unix.SIGCONT)
			thawed = true
		}
	}
	t.Cleanup(thaw)
	e2e.Await(t, "an offer from the new leader", func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for _, o := range f.Offers {
			if leaderOf(o) != dead {
				return true
			}
		}
		return false
	})
	t.Logf("the new leader's first offer arrived after %v", time.Since(begin).Round(time.Millisecond))
	during := f.Launch(gateway.IP, "during", 2, "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, during...)

	thaw()
	now := c.AwaitLeader()
	if now == leader {
		t.Fatal("expected a new leader, but the frozen node still leads")
	}
	f.AwaitOffered(leader.IP, true) // the old leader's agent has re-registered with the new leader
	after := f.Launch(leader.IP, "after", 2, "exit 0")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, after...)
	all := slices.Concat(before, during)
	e2e.Reconcile(t, f, all...)
	for _, id := range all {
		for _, s := range f.History(id) {
			if s != mesos.TaskState_TASK_RUNNING && s != mesos.TaskState_TASK_STARTING && s != mesos.TaskState_TASK_STAGING {
				t.Errorf("%s was %v", id, s)
			}
		}
	}
	if q := leader.Quorum(); q.Term <= term || len(q.Voters) != 3 {
		t.Errorf("the old leader has a stale view of the quorum: %+v", q)
	}
	if n := f.Count(func() int { return f.Subscribed }); n != 1 {
		t.Errorf("received SUBSCRIBED %d times, want 1", n)
	}
}

// leaderOf returns the part of an offer's ID that identifies the leader's term.
func leaderOf(o *mesos.Offer) string {
	id := o.GetId().GetValue()
	return id[:strings.LastIndex(id, "-")]
}
