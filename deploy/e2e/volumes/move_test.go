package volumes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// ledgerService appends consecutive numbers to its volume, and acknowledges each one in a directory of the host. A lost
// write or a second instance therefore repeats a number. It does not stop while the file "hold" exists.
const ledgerService = `
id: /db
cmd: |
  test -f data/ballast || head -c 20000000 /dev/urandom > data/ballast
  trap 'stop=1' TERM
  n=$(tail -n 1 data/log 2>/dev/null || echo 0)
  while [ -z "$stop" ] || [ -e shared/hold ]; do
    n=$((n+1)); echo $n >> data/log && echo $n >> shared/acks; sleep 0.05
  done
cpus: 0.1
mem: 64
taskKillGracePeriodSeconds: 120
container:
  volumes:
  - {containerPath: data, mode: RW, persistent: {size: 64}}
  - {containerPath: shared, mode: RW, hostPath: SHARED}
`

// ledger is a cluster that runs ledgerService.
type ledger struct {
	*e2e.Cluster
	t          *testing.T
	shared     string
	definition string
}

func newLedger(t *testing.T, nodes int) *ledger {
	t.Helper()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartClusterWith(t, testbed.Config{Nodes: nodes, Args: []string{"--host-path-volumes", l.shared}})
	l.definition = strings.Replace(ledgerService, "SHARED", l.shared, 1)
	l.AwaitLeader().RunService(l.definition)
	l.awaitWrites()
	return l
}

func (l *ledger) api() string { return l.Running()[0].API() }

func (l *ledger) run(args ...string) string {
	l.t.Helper()
	out, err := e2e.TryCLI(append(args, "--api", l.api())...)
	e2e.NoError(l.t, err)
	return string(out)
}

// reject runs a command that must fail with the given text.
func (l *ledger) reject(want string, args ...string) {
	l.t.Helper()
	if out, err := e2e.TryCLI(append(args, "--api", l.api())...); err == nil || !strings.Contains(err.Error(), want) {
		l.t.Fatalf("%v: got %q and error %v, want an error with %q", args, out, err, want)
	}
}

func (l *ledger) acks() (list []int) {
	l.t.Helper()
	text, _ := os.ReadFile(filepath.Join(l.shared, "acks")) // missing until the first write
	for line := range strings.Lines(string(text)) {
		if n, err := strconv.Atoi(strings.TrimSpace(line)); err == nil && strings.HasSuffix(line, "\n") {
			list = append(list, n)
		}
	}
	return list
}

// awaitWrites waits for a new write, and returns each number that did not follow a smaller one.
func (l *ledger) awaitWrites() (repeated []int) {
	l.t.Helper()
	before := len(l.acks())
	e2e.Await(l.t, "a write", func() bool { return len(l.acks()) > before })
	acks := l.acks()
	for n := 1; n < len(acks); n++ {
		if acks[n] <= acks[n-1] {
			repeated = append(repeated, acks[n])
		}
	}
	return repeated
}

func (l *ledger) expectNoLoss(after string) {
	l.t.Helper()
	if repeated := l.awaitWrites(); len(repeated) > 0 {
		l.t.Fatalf("after %s, the numbers %v were acknowledged twice", after, repeated)
	}
}

// expectRewind checks that the instance has gone back exactly once, to a number in a range, and starts a new count.
func (l *ledger) expectRewind(after string, least, most int) {
	l.t.Helper()
	if repeated := l.awaitWrites(); len(repeated) != 1 || repeated[0] <= least || repeated[0] > most+2 {
		l.t.Fatalf("after %s, the count restarted at %v, want once after %d to %d", after, repeated, least, most)
	}
	e2e.NoError(l.t, os.Remove(filepath.Join(l.shared, "acks")))
	l.expectNoLoss(after)
}

func (l *ledger) lastAck() int { acks := l.acks(); return acks[len(acks)-1] }

func (l *ledger) volumes(state string) (list []e2e.ServiceVolume) {
	l.t.Helper()
	e2e.ParseJSON(l.t, []byte(l.run("service", "volumes", "-o", "json")), &list)
	return slices.DeleteFunc(list, func(v e2e.ServiceVolume) bool { return v.State != state })
}

// retainedCopy returns the ID of the only copy that a move or a restore has retained.
func (l *ledger) retainedCopy() string {
	l.t.Helper()
	return e2e.OnlyCopy(l.t, []byte(l.run("service", "volumes", "-o", "json")), "retained")
}

// host returns the daemon that runs the instance.
func (l *ledger) host() *testbed.Machine {
	l.t.Helper()
	host := l.volumes("in use")[0].Host
	return l.Machines[slices.IndexFunc(l.Machines, func(d *testbed.Machine) bool { return d.Name == host || d.IP == host })]
}

// otherThan returns a daemon that is not among the given ones.
func (l *ledger) otherThan(not ...*testbed.Machine) *testbed.Machine {
	return l.Machines[slices.IndexFunc(l.Machines, func(d *testbed.Machine) bool { return !slices.Contains(not, d) })]
}

func (l *ledger) file(text string) string {
	name := filepath.Join(l.t.TempDir(), "file")
	e2e.NoError(l.t, os.WriteFile(name, []byte(text), 0o644))
	return name
}

func TestVolumeResizeMoveAndRestore_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3)
	changed := func(old, next string) string { return l.file(strings.Replace(l.definition, old, next, 1)) }
	for _, mode := range []string{"--dry-run", "--dry-run=false"} {
		l.reject("does not fit (mem: at most 4096", "service", "run", mode, changed("mem: 64", "mem: 5000"))
		l.reject("more disk are needed", "service", "run", mode, changed("size: 64", "size: 5000"))
		l.reject("has 20 MiB of data", "service", "run", mode, changed("size: 64", "size: 10"))
		l.reject("move it first", "service", "run", mode, changed("cpus:", "constraints: [[hostname, IS, none]]\ncpus:"))
	}
	l.run("service", "run", changed("size: 64", "size: 32"))
	if shown := l.run("service", "volumes"); !strings.Contains(shown, "data (32 MiB)") {
		t.Errorf("the volume has not shrunk:\n%s", shown)
	}
	l.expectNoLoss("shrinking")

	source := l.host()
	target := l.otherThan(source)
	l.reject("already on", "service", "move", "db", "--to", source.Name)
	switchedAfter := l.lastAck()
	t.Log(l.run("service", "move", "db", "--node", source.Name, "--to", target.Name))
	l.expectNoLoss("the move")
	if l.host() != target || len(l.volumes("retained")) != 1 {
		t.Fatalf("want the instance on %s and one retained volume:\n%s", target.Name, l.run("service", "volumes"))
	}
	l.reject("to go back", "service", "move", "db", "--cancel")
	switchedBefore := l.lastAck()
	t.Log(l.run("volume", "recover", l.retainedCopy()))
	l.expectRewind("going back", switchedAfter, switchedBefore)
	t.Log(l.run("volume", "rm", l.retainedCopy()))

	backup, before := filepath.Join(t.TempDir(), "db.tar.zst"), l.lastAck()
	t.Log(l.run("volume", "backup", "db", backup))
	after := l.lastAck()
	whole, err := os.ReadFile(backup)
	e2e.NoError(t, err)
	l.reject("damaged or incomplete", "volume", "restore", "db", l.file(string(whole[:len(whole)-3])))
	l.reject("not a backup", "volume", "restore", "db", l.file("some text"))
	e2e.Await(t, "writes after the backup", func() bool { return l.lastAck() > after+2 })
	l.expectNoLoss("the backup and two failed restores")
	t.Log(l.run("volume", "restore", "db", backup))
	l.expectRewind("the restore", before, after)

	l.run("node", "drain", source.Name, "--move-volumes", "--wait")
	e2e.Await(t, "a leader that is not drained", func() bool {
		m, err := l.Running()[0].Members(t.Context())
		return err == nil && m.LeaderName() != "" && m.LeaderName() != source.Name
	})
	l.expectNoLoss("the drain")
	t.Log(l.run("service", "show", "db"))
	l.run("node", "reactivate", source.Name)
	l.run("service", "rm", "db", "--wipe")
	e2e.Await(t, "the deletion of all volumes", func() bool {
		return !slices.ContainsFunc(l.Machines, func(d *testbed.Machine) bool {
			left, err := filepath.Glob(filepath.Join(d.Dir, "*", "volumes", "roles", "*", "*"))
			return err != nil || len(left) > 0
		})
	})
}

var movePhases = []string{"reserving", "copying", "ready", "stopping", "finalizing", "switched"}

// awaitPhase waits until the service's only move has reached a phase, or a later one.
func (l *ledger) awaitPhase(via *testbed.Machine, phase string) {
	l.t.Helper()
	e2e.AwaitFor(l.t, 3*testbed.Timeout, "the phase "+phase, func() bool {
		var all struct {
			Moves []struct{ Phase, Error string }
		}
		if via.GetJSON(l.t.Context(), "/v2/moves", &all) != nil || len(all.Moves) == 0 {
			return false
		}
		if all.Moves[0].Phase == "failed" {
			l.t.Fatalf("the move has failed: %s", all.Moves[0].Error)
		}
		return slices.Index(movePhases, all.Moves[0].Phase) >= slices.Index(movePhases, phase)
	})
}

// interrupt runs a command that starts a move, and kills the command or a daemon when the move reaches a phase. blocker
// is a node that the last step needs. It returns when the move has finished.
func (l *ledger) interrupt(phase string, victim, blocker *testbed.Machine, args ...string) {
	l.t.Helper()
	via, hold := l.otherThan(victim, blocker), filepath.Join(l.shared, "hold")
	if phase == "stopping" || phase == "finalizing" {
		e2e.NoError(l.t, os.WriteFile(hold, nil, 0o644))
	}
	cli := exec.Command(e2e.Binary, append(args, "--api", via.API())...)
	var output strings.Builder
	cli.Stdout, cli.Stderr = &output, &output
	e2e.NoError(l.t, cli.Start())
	defer cli.Process.Kill() // fails if it has exited
	paused := phase == "finalizing" && blocker != nil && blocker != l.AwaitLeader().Machine
	if phase == "finalizing" {
		if l.awaitPhase(via, "stopping"); paused {
			e2e.NoError(l.t, blocker.Signal(syscall.SIGSTOP))
		}
		e2e.NoError(l.t, os.Remove(hold))
	}
	if !paused {
		l.awaitPhase(via, phase)
	} else { // if the pause lasts too long, the move goes back to copying
		e2e.Await(l.t, "the instance to stop", func() bool {
			var all struct{ Moves []struct{ Phase string } }
			return via.GetJSON(l.t.Context(), "/v2/moves", &all) == nil && all.Moves[0].Phase != "stopping"
		})
	}
	if victim == nil {
		e2e.NoError(l.t, cli.Process.Kill())
	} else {
		victim.Kill()
	}
	if paused && blocker != victim {
		e2e.NoError(l.t, blocker.Signal(syscall.SIGCONT))
	}
	e2e.NoError(l.t, os.RemoveAll(hold))
	if victim != nil {
		e2e.NoError(l.t, victim.Start())
	}
	if err := cli.Wait(); err != nil && victim != nil {
		l.t.Fatalf("%v: %v\n%s", args, err, &output)
	}
	if victim == nil && args[1] == "restore" && (phase == "reserving" || phase == "copying") {
		l.resumeUpload(args)
	}
	l.t.Log(&output)
	l.awaitPhase(via, "switched")
	l.AwaitLeader()
	e2e.Await(l.t, "the instance to start", func() bool {
		tasks := l.AwaitLeader().Service("db").Tasks
		return len(tasks) == 1 && tasks[0].State == "TASK_RUNNING"
	})
}

// resumeUpload repeats a restore command whose upload was killed, unless the upload was complete.
func (l *ledger) resumeUpload(args []string) {
	l.t.Helper()
	var moves []struct {
		Phase        string
		AwaitsUpload bool
	}
	e2e.Await(l.t, "the restore to finish or to wait for its file", func() bool {
		e2e.ParseJSON(l.t, []byte(l.run("service", "move", "db", "-o", "json")), &moves)
		return moves[0].AwaitsUpload || moves[0].Phase == "switched"
	})
	if moves[0].AwaitsUpload {
		l.run(args...)
	}
}

// kills returns every combination of a victim and a phase. A service with one instance does not stay in "ready".
func kills() (list [][2]string) {
	for _, victim := range []string{"command", "leader", "source", "target"} {
		for _, phase := range []string{"reserving", "copying", "stopping", "finalizing", "switched"} {
			list = append(list, [2]string{victim, phase})
		}
	}
	return list
}

func TestMoveSurvivesKills_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3)
	for _, kill := range kills() {
		what := fmt.Sprintf("killing the %s in the phase %s", kill[0], kill[1])
		t.Log(what)
		source, leader := l.host(), l.AwaitLeader().Machine
		target := l.otherThan(source, leader)
		victim := map[string]*testbed.Machine{"leader": leader, "source": source, "target": target}[kill[0]]
		l.interrupt(kill[1], victim, target, "service", "move", "db", "--to", target.Name)
		l.expectNoLoss(what)
		if l.host() != target {
			t.Fatalf("after %s, the instance is on %s, want %s", what, l.host().Name, target.Name)
		}
		l.run("volume", "rm", l.retainedCopy())
	}
}

func TestRestoreSurvivesKills_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 3)
	for _, kill := range kills() {
		if kill[0] == "source" {
			continue // the same node as the target
		}
		what := fmt.Sprintf("killing the %s in the phase %s", kill[0], kill[1])
		t.Log(what)
		backup, before := filepath.Join(t.TempDir(), "db.tar.zst"), l.lastAck()
		l.run("volume", "backup", "db", backup)
		after := l.lastAck()
		e2e.Await(t, "writes after the backup", func() bool { return l.lastAck() > after+2 })
		victim := map[string]*testbed.Machine{"leader": l.AwaitLeader().Machine, "target": l.host()}[kill[0]]
		l.interrupt(kill[1], victim, nil, "volume", "restore", "db", backup)
		e2e.Await(t, "the first write on the restored volume", func() bool { return len(l.awaitWrites()) > 0 })
		l.expectRewind(what, before, after)
		l.run("volume", "rm", l.retainedCopy())
	}
}
