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
	"time"

	"muster/deploy/faults/oracle"
	"muster/deploy/testbed"
)

var errViolated = errors.New("invariants were violated")

// trial is the life of one cluster. One goroutine owns it; a fault's goroutine uses only the machine that it breaks.
type trial struct {
	options
	round
	dir       string
	token     string // for joining
	machines  [machineCount]*machine
	journal   *journal
	project   project
	backups   map[instance][]backup
	snapshots []string
	forfeited oracle.Data    // sessions that have lost writes for a permitted reason
	counts    map[string]int // for the summary
}

// round is one operator action and one fault.
type round struct {
	random  *rand.Rand
	console *machine // runs the commands; the fault spares it
	subject int      // slot of another machine that the fault spares
	// forfeits is true if data that is not in use may disappear: a disk is lost or full.
	forfeits bool
}

func (t *trial) path(name string) string { return filepath.Join(t.dir, name) }
func (t *trial) chance(oneIn int) bool   { return t.random.IntN(oneIn) == 0 }
func pick[T any](t *trial, from []T) T   { return from[t.random.IntN(len(from))] }

func (t *trial) upTo(limit time.Duration) time.Duration {
	return time.Duration(t.random.Int64N(int64(limit)))
}

func logf(format string, args ...any) {
	fmt.Println(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func runTrial(ctx context.Context, o options, dir string, duration time.Duration) (err error) {
	t := &trial{
		options: o, dir: dir, backups: map[instance][]backup{}, forfeited: oracle.Data{}, counts: map[string]int{},
	}
	if err := os.Mkdir(t.path("side"), 0o755); err != nil {
		return err
	}
	if t.journal, err = createJournal(t.path("side/journal")); err != nil {
		return err
	}
	defer t.journal.file.Close()
	stopS3, err := t.startS3()
	if err != nil {
		return err
	}
	defer stopS3()
	if err = t.play(ctx, duration); err != nil && t.console != nil {
		t.printStatus(context.WithoutCancel(ctx))
	}
	for _, m := range t.machines {
		if m != nil {
			err = errors.Join(err, m.powerOff(), m.Release())
		}
	}
	result := t.journal.read()
	t.counts["writes-of-old-tasks"] = result.Overlaps
	fmt.Printf("seed %d: %d acknowledged writes, %d starts, %v\n", t.seed, result.Acks, result.Starts, t.counts)
	for _, violation := range result.Violations {
		fmt.Println("BROKEN", violation)
	}
	if len(result.Violations) > 0 && !errors.Is(err, errViolated) {
		err = errors.Join(err, errViolated)
	}
	return errors.Join(err, t.journal.err)
}

// play deploys the writers and plays rounds. Each round has its own generator, so timing does not affect later choices.
func (t *trial) play(ctx context.Context, duration time.Duration) error {
	t.random = rand.New(rand.NewPCG(t.seed, 0))
	if err := t.deploy(ctx); err != nil {
		return err
	}
	var deck []string // every action is played once before any is repeated
	for n, end := uint64(1), time.Now().Add(duration); time.Now().Before(end) && t.journal.err == nil; n++ {
		t.round = round{random: rand.New(rand.NewPCG(t.seed, n))}
		var err error
		if slices.ContainsFunc(t.machines[:], t.isOutdated) {
			err = t.playRound(ctx, "upgrade", (*trial).upgrade)
		} else {
			if len(deck) == 0 {
				deck = slices.Clone(t.actions)
			}
			at := t.random.IntN(len(deck))
			err = t.playRound(ctx, deck[at], actions[deck[at]])
			deck = slices.Delete(deck, at, at+1)
		}
		if err != nil {
			return fmt.Errorf("round %d: %w", n, err)
		}
	}
	return nil
}

func (t *trial) isOutdated(m *machine) bool { return m.daemon.Muster != t.muster }

func (t *trial) playRound(ctx context.Context, name string, act action) error {
	slots := t.random.Perm(machineCount)
	for name == "gone" && slots[0] == 0 || name == "upgrade" && !t.isOutdated(t.machines[slots[0]]) {
		slots = t.random.Perm(machineCount)
	}
	t.subject, t.console = slots[0], t.machines[slots[1]]
	kind, victim := pick(t, t.faults), t.machines[slots[2]]
	t.forfeits = kind == "full"
	t.counts[name]++
	t.counts["fault-"+kind]++
	logf("== %s, with the fault %s on %s", name, kind, victim.Name)

	// The fault begins after a delay or directly after the action, when a missing fsync matters most.
	delay, actionDone := context.WithTimeout(ctx, t.upTo(4*time.Second))
	length, repaired := t.upTo(12*time.Second), make(chan error, 1)
	go func() {
		<-delay.Done()
		repaired <- inject(ctx, kind, victim, length)
	}()
	err := act(t, ctx)
	actionDone()
	if err := errors.Join(err, <-repaired); err != nil {
		return err
	}
	if err := errors.Join(t.settle(ctx), t.checkDisks()); err != nil {
		return err
	}
	if len(t.journal.read().Violations) > 0 {
		return errViolated
	}
	return nil
}

func inject(ctx context.Context, kind string, m *machine, length time.Duration) error {
	if faults[kind] == nil {
		return nil
	}
	logf("fault %s on %s for %v", kind, m.Name, length.Round(time.Millisecond))
	repair, err := faults[kind](ctx, m)
	if err != nil {
		return err
	}
	return errors.Join(testbed.Pause(ctx, length), repair())
}

// checkDisks checks I11: every acknowledged write is still on some disk, even after a restore or a revert.
func (t *trial) checkDisks() error {
	want, found := t.journal.read().Acknowledged(), oracle.Data{}
	maps.DeleteFunc(want, func(session string, _ int) bool { return t.forfeited[session] > 0 })
	live := t.journal.current(composeWriter)
	for _, i := range instances {
		live.Merge(t.journal.current(i))
	}
	for _, m := range slices.Repeat(t.machines[:], 2) { // one pass can miss a volume that is being renamed
		if err := scanDisk(m.disk, found); err != nil {
			return err
		}
	}
	if t.forfeits {
		t.forfeited.Merge(found.Missing(want))
		clear(want)
	}
	want.Merge(live)
	t.journal.read().Require("every disk", found, want)
	return nil
}
