package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// recoveryTarget is the intended time from `muster volume recover` to the first commit. Missing it fails no run, because
// the machine may be busy.
const recoveryTarget = 30 * time.Second

// lossTrial loses the machine of a database with a standby copy, again and again. The database alternates between two
// workers, each behind its own NAT. The only voter is the console and the database's client.
type lossTrial struct {
	trial
	volume    bankVolume
	bank      bank
	downtimes []time.Duration
}

// A bankVolume is a kind of volume for the database.
type bankVolume struct {
	fields, path string   // in the definition
	owner        instance // of its copies
}

var bankVolumes = map[string]bankVolume{
	"persistent": {"persistent: {size: 300}", "data", "db-0"},
	"shared":     {"groupVolume: data, initialize: empty", "/mnt", "@data-0"},
}

// An injection takes the source away, and returns the function that brings it back.
type injection func(t *lossTrial, ctx context.Context, source, standby *machine) (repair func() error, err error)

type loss struct {
	name   string
	inject injection
}

var losses = []loss{
	{"power", atRandomTime(cutPower)}, {"both-while-applying", duringPass((*machine).appliesJournal)},
	{"partition", atRandomTime(partition)},
	{"both-during-pass", duringPass((*machine).hasJournal)}, {"power", atRandomTime(cutPower)},
}

func runLosses(ctx context.Context, o options, volume bankVolume) error {
	dir, err := os.MkdirTemp("", "muster-standby-")
	if err != nil {
		return err
	}
	fmt.Printf("seed %d in %s\n", o.seed, dir)
	t := &lossTrial{options: o, dir: dir, counts: map[string]int{}, volume: volume}
	if err = t.playLosses(ctx); err != nil && t.console != nil {
		t.printCommands(context.WithoutCancel(ctx), "status", "volume show db", "service show db", "service logs db --stderr")
	}
	for _, m := range t.machines {
		if m != nil {
			err = errors.Join(err, m.powerOff(), m.Release())
		}
		if m != nil && m.router != nil {
			err = errors.Join(err, m.router.Release())
		}
	}
	slices.Sort(t.downtimes)
	fmt.Printf("seed %d: %d commits kept, %v\nfrom the command to the first commit (target %v): %v\n",
		o.seed, len(t.bank.commits), t.counts, recoveryTarget, t.downtimes)
	if err != nil {
		return fmt.Errorf("logs and disks are in %s: %w", dir, err)
	}
	return os.RemoveAll(dir)
}

func (t *lossTrial) playLosses(ctx context.Context) error {
	if err := t.deployBank(ctx); err != nil {
		return err
	}
	var client sync.WaitGroup
	defer client.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.bank.client, t.bank.commits = t.console, map[string]time.Time{}
	client.Go(func() { t.bank.run(ctx) })
	for n := range t.losses {
		l := losses[n%len(losses)]
		t.random = rand.New(rand.NewPCG(t.seed, uint64(n)))
		logf("== loss %d: %s", n+1, l.name)
		if err := t.playLoss(ctx, l); err != nil {
			return fmt.Errorf("loss %d (%s): %w", n+1, l.name, err)
		}
		t.counts[l.name]++
	}
	return nil
}

func (t *lossTrial) deployBank(ctx context.Context) error {
	for slot := range machineCount {
		if err := t.addSite(ctx, slot); err != nil {
			return err
		}
	}
	definition := fmt.Appendf(nil, bankService, t.postgres, t.interval.Seconds(), t.volume.fields, t.volume.path)
	if err := os.WriteFile(t.path("db.yaml"), definition, 0o644); err != nil {
		return err
	}
	if err := t.insist(ctx, "service run %s", t.path("db.yaml")); err != nil {
		return err
	}
	if err := awaitDatabase(ctx, t.console); err != nil {
		return err
	}
	if _, err := t.console.query(ctx, createBank); err != nil {
		return err
	}
	_, err := t.awaitStandby(ctx, t.volume.owner, time.Now()) // an earlier pass lacks the tables
	return err
}

func awaitDatabase(ctx context.Context, from *machine) error {
	return retry(ctx, func() error {
		_, err := from.query(ctx, "")
		return err
	})
}

// addSite starts a machine of a secured cluster, with the default timeouts.
func (t *lossTrial) addSite(ctx context.Context, slot int) error {
	m, err := t.newMachine(slot, t.muster)
	if err != nil {
		return err
	}
	m.daemon.Args = []string{"--no-mdns", "--resources", resources, "--cgroups-root", m.cgroup()}
	if slot > 0 {
		if m.router, err = hosts.Router(t.dir, m.Name+"-nat", m.address.String()+"/24", bridge); err != nil {
			return err
		}
	}
	if err := m.powerOn(ctx); err != nil {
		return err
	}
	if slot == 0 {
		t.console = m
		_, err = m.daemon.Init(ctx, true)
	} else {
		err = retry(ctx, func() error {
			out, err := t.command(ctx, "token create --role worker --pool shops")
			if err == nil {
				_, err = m.run(ctx, t.muster, "join", strings.Fields(out)[0], "--no-mdns")
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return m.daemon.Start()
}

func (t *lossTrial) playLoss(ctx context.Context, l loss) error {
	first, err := t.awaitStandby(ctx, t.volume.owner, time.Time{})
	if err != nil {
		return err
	}
	source, standby := t.machines[1], t.machines[2]
	if first.Host == source.Name {
		source, standby = standby, source
	}
	repair, err := l.inject(t, ctx, source, standby)
	if err != nil {
		return err
	}
	lost, err := t.recoverBank(ctx)
	if err != nil {
		return err
	}
	if err := repair(); err != nil {
		return err
	}
	if err := t.checkReturn(ctx, source, lost); err != nil {
		return err
	}
	retained, err := t.findCopy(ctx, t.volume.owner, "retained")
	if err != nil {
		return err
	}
	return t.insist(ctx, "volume rm %s", retained.InstanceID)
}

func atRandomTime(f fault) injection {
	return func(t *lossTrial, ctx context.Context, source, _ *machine) (func() error, error) {
		if err := testbed.Pause(ctx, t.upTo(2*t.interval)); err != nil {
			return nil, err
		}
		return f(ctx, source)
	}
}

// duringPass cuts the power of both machines, and starts only that of the copy again.
func duringPass(inPhase func(*machine) bool) injection {
	return func(t *lossTrial, ctx context.Context, source, standby *machine) (func() error, error) {
		if err := t.suspendDuringPass(ctx, standby, func() bool { return inPhase(standby) }); err != nil {
			return nil, err
		}
		if err := source.daemon.Signal(syscall.SIGSTOP); err != nil {
			return nil, err
		}
		restart, standbyErr := cutPower(ctx, standby)
		repair, sourceErr := cutPower(ctx, source)
		if err := errors.Join(standbyErr, sourceErr); err != nil {
			return nil, err
		}
		return repair, restart()
	}
}

// hasJournal is true from the first changed block of a pass until all of them are in the machine's copy.
func (m *machine) hasJournal() bool {
	return len(m.find("agent/volumes/standby-*.journal", "group-volumes/standby-*.journal")) > 0
}

// find returns the files on the machine's disk that match any pattern.
func (m *machine) find(patterns ...string) (all []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(m.disk, pattern)) // the patterns are valid
		all = append(all, found...)
	}
	return all
}

// findVolumes returns the directories of volumes and copies whose IDs match a pattern.
func (m *machine) findVolumes(id string) []string {
	return m.find("agent/volumes/roles/*/"+id, "group-volumes/copies/"+id)
}

// appliesJournal is true while the copy's files are between two passes. See Copy in node/agent/volume.
func (m *machine) appliesJournal() bool {
	return slices.ContainsFunc(m.findVolumes("*"), func(dir string) bool {
		var state [4096]byte
		n, err := syscall.Getxattr(dir, "trusted.copy.muster.volume", state[:])
		return err == nil && strings.Contains(string(state[:n]), `"pending"`)
	})
}

// suspendDuringPass suspends a daemon, and then verifies that its pass has not finished.
func (t *lossTrial) suspendDuringPass(ctx context.Context, m *machine, inPass func() bool) error {
	for delay := t.upTo(40 * time.Millisecond); ; delay /= 4 {
		if err := testbed.AwaitFor(ctx, t.interval+recoveryTimeout, "a pass", inPass); err != nil {
			return err
		}
		if err := errors.Join(testbed.Pause(ctx, delay), m.daemon.Signal(syscall.SIGSTOP),
			testbed.Await(ctx, "the daemon to be suspended", m.daemonSuspended)); err != nil {
			return err
		}
		if inPass() {
			logf("%s is suspended %v into that phase of a pass", m.Name, delay.Round(time.Millisecond))
			return nil
		}
		t.counts["passes-missed"]++
		if err := m.daemon.Signal(syscall.SIGCONT); err != nil {
			return err
		}
	}
}

// recoverBank continues from the copy and checks it. It returns the commits that the copy lacks.
func (t *lossTrial) recoverBank(ctx context.Context) (lost []string, _ error) {
	listed, err := t.awaitStandby(ctx, t.volume.owner, time.Time{})
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := t.insist(ctx, "volume recover db"); err != nil {
		return nil, err
	}
	moves, err := t.list(ctx, "moves")
	if err != nil || len(moves) != 1 {
		return nil, errors.Join(fmt.Errorf("got the moves %+v, expected one", moves), err)
	}
	taken := moves[0].Transfer.BackupTime
	switch age := began.Sub(taken); {
	case taken.Before(listed.Time):
		return nil, fmt.Errorf("the copy is from %v, but the pass of %v was complete", taken, listed.Time)
	case age > 2*t.interval+30*time.Second:
		return nil, fmt.Errorf("the copy was stale: %v old", age)
	case taken.After(listed.Time):
		t.counts["passes-finished-after-loss"]++
	}
	back, err := t.bank.awaitCommit(ctx, moves[0].StartedAt)
	if err != nil {
		return nil, err
	}
	downtime := back.Sub(began).Round(100 * time.Millisecond)
	t.downtimes = append(t.downtimes, downtime)
	if lost, err = t.bank.audit(ctx, t.console, taken, moves[0].StartedAt); err == nil {
		logf("back %v after the command, from a copy that was %v old and lacks %d later commits",
			downtime, began.Sub(taken).Round(time.Second), len(lost))
	}
	return lost, err
}

// checkReturn checks that a returning machine's instance stops, that the service's name leads no client to it, and that
// its volume has the lost commits.
func (t *lossTrial) checkReturn(ctx context.Context, m *machine, lost []string) error {
	began := time.Now()
	if err := retry(ctx, func() error {
		processes, err := m.Processes()
		if err != nil || slices.Contains(slices.Collect(maps.Values(processes)), "postgres") {
			return errors.Join(fmt.Errorf("the old instance still runs on %s", m.Name), err)
		}
		_, err = m.query(ctx, "")
		return err
	}); err != nil {
		return err
	}
	logf("after %v, %s runs no instance and reaches the new one", time.Since(began).Round(time.Second), m.Name)
	if _, err := t.bank.audit(ctx, m, time.Time{}, time.Time{}); err != nil {
		return err
	}
	retained, err := t.findCopy(ctx, t.volume.owner, "retained")
	if err != nil {
		return err
	}
	id := retained.Volumes[0].PersistenceID
	var dirs []string
	if err := testbed.Await(ctx, m.Name+" to keep "+retained.InstanceID, func() bool {
		dirs = append(m.findVolumes(id), m.findVolumes(id[strings.LastIndex(id, "#")+1:])...)
		return len(dirs) > 0
	}); err != nil {
		return err
	}
	return requireDeposits(ctx, t.postgres, filepath.Join(dirs[0], "pg"), lost)
}
