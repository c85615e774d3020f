//go:build release

package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/node/frameworks/services/marathon"
)

// standbyLedgerFields forbids a second task. Otherwise 0.7.0 starts one on a group volume while the first is stopping,
// if an interrupted move returns to copying.
const standbyLedgerFields = `
upgradeStrategy: {minimumHealthCapacity: 0, maximumOverCapacity: 0}
standby: {intervalSeconds: 5, constraints: [[hostname, IS, spare]]}
`

// standbyLedger is a ledgerService with a standby copy.
type standbyLedger struct {
	cluster *rollbackCluster
	t       *testing.T
	writes  *ledger // only for the acknowledged writes
	service string
	standby marathon.VolumeSet // after its first pass

	ballastSum  string
	ballastTime time.Time // a pass that begins later has all of the ballast
	moveID      string
}

// deployLedger starts a service on east, and returns when its standby copy is complete.
func (c *rollbackCluster) deployLedger(name, volume string) *standbyLedger {
	c.t.Helper()
	l := &standbyLedger{cluster: c, t: c.t, service: "/shop/" + name}
	l.writes = &ledger{t: c.t, shared: filepath.Join(c.shared, name)}
	e2e.NoError(c.t, os.Mkdir(l.writes.shared, 0o755))
	definition := strings.NewReplacer(
		"id: /db", "id: "+l.service,
		"persistent: {size: 64}", volume,
		"SHARED", l.writes.shared,
		"head -c 20000000", "head -c 1", // addBallast writes it
		"mem: 64", "mem: 128",
		"PeriodSeconds: 120", "PeriodSeconds: 3600",
	).Replace(ledgerService) + standbyLedgerFields

	for _, constraint := range []string{"[hostname, IS, east]", "[hostname, UNLIKE, leader]"} {
		c.leader.AsRoot("service", "run", l.writes.file(definition+"constraints: ["+constraint+"]\n"))
	}
	l.writes.awaitWrites()
	e2e.Await(c.t, "the first pass of "+l.service, func() bool {
		all := l.copiesIn("standby")
		if len(all) > 0 {
			l.standby = all[0]
		}
		return !l.standby.Time.IsZero()
	})
	l.awaitPass()
	return l
}

func (l *standbyLedger) exec(script string) string {
	l.t.Helper()
	return string(l.cluster.leader.AsRoot("task", "exec", l.service, "--", "sh", "-ec", script))
}

// addBallast appends with one system call, so that no pass can finish with a small part of the data.
//
// It does not overwrite the file, because a leader of 0.7.0 that has just started may count the data on a move's target
// as received. With a retained copy of the same size as the seed, the progress would not change.
func (l *standbyLedger) addBallast() {
	l.t.Helper()
	l.ballastSum = l.exec(fmt.Sprintf(
		"dd if=/dev/urandom bs=%d count=1 iflag=fullblock >>data/ballast; cksum data/ballast", ballastSize))
	l.ballastTime = time.Now()
}

// list decodes a list of the API, with only the entries for the service's volume.
func (l *standbyLedger) list(route string, into any) {
	l.t.Helper()
	e2e.NoError(l.t, l.cluster.leader.Node.GetJSON(l.t.Context(), route+"?related=true&service="+l.service, into))
}

// moves returns the service's moves, oldest first.
func (l *standbyLedger) moves() []marathon.Move {
	l.t.Helper()
	var all struct{ Moves []marathon.Move }
	l.list("/v2/moves", &all)
	return all.Moves
}

func (l *standbyLedger) startMove(target *e2e.Machine) {
	l.t.Helper()
	l.cluster.leader.AsRoot("service", "move", l.service, "--to", target.Name, "--wait=false")
	moves := l.moves()
	l.moveID = moves[len(moves)-1].ID
}

// currentMove returns the move of the last call of startMove, which must still exist and must not have failed.
func (l *standbyLedger) currentMove() marathon.Move {
	l.t.Helper()
	moves := l.moves()
	at := slices.IndexFunc(moves, func(m marathon.Move) bool { return m.ID == l.moveID })
	if at < 0 || moves[at].Phase == "failed" {
		l.t.Fatalf("the move %s of %s is missing or has failed: %+v", l.moveID, l.service, moves)
	}
	return moves[at]
}

// copiesIn returns the copies of the service's volume that are in a state.
func (l *standbyLedger) copiesIn(state string) []marathon.VolumeSet {
	l.t.Helper()
	var all marathon.VolumeList
	l.list("/v2/volumes", &all)
	return slices.DeleteFunc(all.Volumes, func(v marathon.VolumeSet) bool { return v.State != state })
}

// currentStandby returns the standby copy, which must never be replaced or lose its passes.
func (l *standbyLedger) currentStandby() marathon.VolumeSet {
	l.t.Helper()
	all := l.copiesIn("standby")
	if len(all) != 1 || all[0].InstanceID != l.standby.InstanceID || all[0].Lineage != l.standby.Lineage {
		l.t.Fatalf("%s has the standby copies %+v, want only %+v", l.service, all, l.standby)
	}
	return all[0]
}

// awaitPass waits until the standby copy has had a pass that began after the call.
func (l *standbyLedger) awaitPass() {
	l.t.Helper()
	since := time.Now()
	e2e.AwaitFor(l.t, transferTimeout, "a pass of "+l.service, func() bool {
		return l.currentStandby().Time.After(since)
	})
}

// expectRunningTransfers waits until both the move and the pass receive data. Neither may have finished.
func (l *standbyLedger) expectRunningTransfers() {
	l.t.Helper()
	var move, pass progressWatcher
	e2e.AwaitFor(l.t, transferTimeout, "the move and the pass of "+l.service+" to receive data", func() bool {
		m := l.currentMove()
		if m.Phase != "reserving" && m.Phase != "copying" {
			l.t.Fatalf("the slow link has not held the move of %s: %+v", l.service, m)
		}
		standby := l.currentStandby()
		if standby.Time.After(l.ballastTime) {
			l.t.Fatalf("the slow link has not held the pass of %s: %+v", l.service, standby)
		}

		move.observe(m.Progress.Done)
		pass.observe(standby.Progress.Done)
		return move.advanced && pass.advanced
	})
	l.t.Logf("%s: the move has received %d bytes, and the pass %d", l.service, move.done, pass.done)
}

// progressWatcher distinguishes a running transfer of the ballast from the last report of an interrupted one.
type progressWatcher struct {
	done     int64
	advanced bool // done has grown since the transfer was last restarted
}

func (w *progressWatcher) observe(done int64) {
	if done != w.done {
		w.advanced = w.done >= ballastProgress && done > w.done
		w.done = done
	}
}

func (l *standbyLedger) awaitPhase(phase string) {
	l.t.Helper()
	e2e.AwaitFor(l.t, transferTimeout, "the move of "+l.service+" to be in the phase "+phase, func() bool {
		return l.currentMove().Phase == phase
	})
}

// holdFile returns the path of the file that keeps the task from stopping.
func (l *standbyLedger) holdFile() string { return filepath.Join(l.writes.shared, "hold") }

// awaitSwitch waits until the move has finished, and the service uses the copy on its target.
func (l *standbyLedger) awaitSwitch(target *e2e.Machine) {
	l.t.Helper()
	l.awaitPhase("switched")
	l.awaitTaskOn(target)
}

func (l *standbyLedger) awaitTaskOn(m *e2e.Machine) {
	l.t.Helper()
	e2e.Await(l.t, l.service+" to run on "+m.Name, func() bool {
		var app struct {
			Tasks []struct{ Host, State string }
		}
		e2e.NoError(l.t, l.cluster.leader.Node.GetJSON(l.t.Context(), "/v2/apps"+l.service+"/tasks", &app))
		return len(app.Tasks) == 1 && app.Tasks[0].Host == m.Name && app.Tasks[0].State == "TASK_RUNNING"
	})
}

// expectIntactFiles checks that the volume has the current ballast, and every write up to the last acknowledged one.
func (l *standbyLedger) expectIntactFiles(after string) {
	l.t.Helper()
	if got := l.exec("cksum data/ballast"); got != l.ballastSum {
		l.t.Fatalf("after %s, %s has the checksum %q, want %q", after, l.service, got, l.ballastSum)
	}

	acknowledged := l.writes.lastAck()
	log := strings.Fields(l.exec("cat data/log"))
	for n := range acknowledged {
		if n >= len(log) || log[n] != strconv.Itoa(n+1) {
			l.t.Fatalf("after %s, the log of %s lacks write %d of %d", after, l.service, n+1, acknowledged)
		}
	}
}

// expectRecovery continues from the standby copy, which must have the writes up to a number.
func (l *standbyLedger) expectRecovery(copied int) {
	l.t.Helper()
	l.cluster.leader.AsRoot("volume", "recover", l.service)
	l.awaitTaskOn(l.cluster.spare)
	if repeated := l.writes.awaitWrites(); len(repeated) > 1 || (len(repeated) == 1 && repeated[0] <= copied) {
		l.t.Fatalf("the count of %s restarted at %v, want at most once, after %d", l.service, repeated, copied)
	}
	l.expectIntactFiles("the recovery")
}
