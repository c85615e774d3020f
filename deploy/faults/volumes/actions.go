package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/deploy/faults/oracle"
	"muster/deploy/testbed"
)

// action is what the operator does in a round. It returns an error only if the trial cannot continue.
type action func(*trial, context.Context) error

var actions = map[string]action{
	"move": (*trial).move, "revert": (*trial).revert, "backup": (*trial).backUpDuringMove, "restore": (*trial).restore,
	"scale": (*trial).scale, "drain": (*trial).drain, "compose": (*trial).editCompose, "shared": (*trial).moveShared,
	"gone": (*trial).loseMachine, "snapshot": (*trial).restoreAnySnapshot,
	"snapshot-move": (*trial).restoreSnapshotOfMove, "recover": (*trial).recoverFromCopy, "attach": (*trial).attachCopies,
	"attach-cut-off": (*trial).attachWhileCutOff,
}

// confirm deletes the volumes that an instance's last move has retained, so that it can move again.
func (t *trial) confirm(ctx context.Context, i instance) error {
	switched, err := t.switchedMoves(ctx, i)
	for _, m := range switched {
		t.tryPost(ctx, "/v2/moves/"+m.ID+"/confirm")
	}
	return errors.Join(err, t.removeDiverged(ctx, i))
}

// confirmRelated deletes the volumes that the moves of a service and of its group volumes have retained.
func (t *trial) confirmRelated(ctx context.Context, service string) error {
	var response struct{ Moves []item }
	err := t.get(ctx, "/v2/moves?related=true&service="+service, &response)
	for _, m := range response.Moves {
		t.tryPost(ctx, "/v2/moves/"+m.ID+"/confirm")
	}
	return err
}

// switchedMoves returns the moves and restores of an instance that have finished, and have not been confirmed.
func (t *trial) switchedMoves(ctx context.Context, i instance) ([]item, error) {
	moves, err := t.list(ctx, "moves")
	return slices.DeleteFunc(moves, func(m item) bool { return m.instance() != i || m.Phase != "switched" }), err
}

// removeDiverged deletes the retained copies that a confirmation keeps.
func (t *trial) removeDiverged(ctx context.Context, i instance) error {
	volumes, err := t.list(ctx, "volumes")
	for _, v := range volumes {
		if v.Index = v.CopyOf; v.instance() == i && v.State == "retained" && v.Diverged {
			t.try(ctx, "volume rm %s", v.InstanceID)
		}
	}
	return err
}

// hostOf returns the machine that has an instance's current volume.
func (t *trial) hostOf(ctx context.Context, i instance) (string, error) {
	volumes, err := t.list(ctx, "volumes")
	for _, v := range volumes {
		if v.instance() == i && (v.State == "in use" || v.State == "waiting") {
			return v.Host, nil
		}
	}
	return "", errors.Join(err, fmt.Errorf("%s has no volume: %+v", i, volumes))
}

// startMove begins to move an instance to a random other machine.
func (t *trial) startMove(ctx context.Context, i instance) error {
	host, err := t.hostOf(ctx, i)
	if err := errors.Join(err, t.confirm(ctx, i)); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(t.machines[:]), func(m *machine) bool { return m.Name == host })
	t.try(ctx, "service move %s --wait=false --to %s", i.args(), pick(t, others).Name)
	return nil
}

// awaitMove waits until an instance's move has finished, or is in one of the given phases.
func (t *trial) awaitMove(ctx context.Context, i instance, phases ...string) error {
	return testbed.AwaitFor(ctx, recoveryTimeout, "the move of "+string(i), func() bool {
		moves, err := t.list(ctx, "moves")
		return err == nil && !slices.ContainsFunc(moves, func(m item) bool {
			return m.instance() == i && m.isActive() && !slices.Contains(phases, m.Phase)
		})
	})
}

// move moves an instance, and saves a snapshot that contains the unfinished move.
func (t *trial) move(ctx context.Context) error {
	i := pick(t, instances)
	if err := errors.Join(t.startMove(ctx, i), t.saveSnapshot(ctx)); err != nil {
		return err
	}
	if t.chance(5) {
		t.try(ctx, "service move %s --cancel", i.args())
	}
	if err := t.awaitMove(ctx, i); err != nil || !t.chance(3) {
		return err
	}
	return t.confirm(ctx, i)
}

func (t *trial) revert(ctx context.Context) error {
	i := pick(t, instances)
	writeTime := t.upTo(4 * time.Second)
	if err := errors.Join(t.startMove(ctx, i), t.awaitMove(ctx, i), testbed.Pause(ctx, writeTime)); err != nil {
		return err
	}
	switched, err := t.switchedMoves(ctx, i)
	switched = slices.DeleteFunc(switched, func(m item) bool { return m.RetainedInstanceID == "" })
	if err != nil || len(switched) == 0 {
		return err
	}
	last := slices.MaxFunc(switched, func(a, b item) int { return a.StartedAt.Compare(b.StartedAt) })
	t.journal.record("revert", i, nil)
	t.tryPost(ctx, "/v2/moves/"+last.ID+"/revert")
	return nil
}

// backup is a backup that muster has reported as successful.
type backup struct {
	url  string
	data oracle.Data // the writes that were acknowledged before it began
}

var backupURL = regexp.MustCompile(`s3://\S+\.tar\.zst`)

// backUpLive takes a backup. It fails if muster warns that it has read a standby copy, which may lack the last writes.
func (t *trial) backUpLive(ctx context.Context, i instance) (url string, _ error) {
	line := "volume backup " + i.args()
	out, err := t.console.run(ctx, "sh", "-c", `exec "$0" `+line+" 2>&1", t.console.daemon.Muster)
	if err != nil || strings.Contains(out, "so this is a backup of its copy") {
		logf("muster %s: %s", line, out)
		return "", errors.Join(fmt.Errorf("muster %s: %s", line, out), err)
	}
	logf("muster %s: ok", line)
	return backupURL.FindString(out), nil
}

// backUp takes a backup and checks its contents.
func (t *trial) backUp(ctx context.Context, i instance) error {
	want := t.journal.current(i)
	url, err := t.backUpLive(ctx, i)
	if err == nil {
		t.addBackup(i, backup{url, want})
	}
	return err
}

func (t *trial) addBackup(i instance, b backup) {
	t.backups[i] = append(t.backups[i], b)
	t.counts["backups-checked"]++
	found, err := scanBackup(t.path("s3/" + strings.TrimPrefix(b.url, "s3://")))
	if err != nil {
		logf("failed to read the backup %q: %v", b.url, err)
	}
	t.journal.read().Require("the backup "+b.url, found, b.data)
}

// backUpDuringMove starts a backup near the end of a move, and confirms the move as early as possible.
func (t *trial) backUpDuringMove(ctx context.Context) error {
	i := pick(t, instances)
	if err := errors.Join(t.startMove(ctx, i), t.awaitMove(ctx, i, "finalizing")); err != nil {
		return err
	}
	want, succeeded := t.journal.current(i), make(chan string, 1)
	go func() {
		defer close(succeeded)
		if url, err := t.backUpLive(ctx, i); err == nil {
			succeeded <- url
		}
	}()
	err := errors.Join(t.awaitMove(ctx, i), t.confirm(ctx, i))
	for url := range succeeded {
		t.addBackup(i, backup{url, want})
	}
	return err
}

// restore restores any of an instance's manual backups.
func (t *trial) restore(ctx context.Context) error {
	i := pick(t, instances)
	if err := errors.Join(retry(ctx, func() error { return t.backUp(ctx, i) }), t.confirm(ctx, i)); err != nil {
		return err
	}
	b := pick(t, t.backups[i])
	t.journal.record("restore", i, b.data)
	t.try(ctx, "volume restore %s %s --wait=false", i.args(), b.url)
	return errors.Join(t.saveSnapshot(ctx), t.awaitMove(ctx, i))
}

func (t *trial) scale(ctx context.Context) error {
	t.try(ctx, "service scale %s", pick(t, []string{"db 0", "files 0", "files 1"}))
	return errors.Join(t.saveSnapshot(ctx), t.scaleUp(ctx))
}

func (t *trial) scaleUp(ctx context.Context) error {
	return errors.Join(t.insist(ctx, "service scale db 1 --wait=false"), t.insist(ctx, "service scale files 2 --wait=false"))
}

// drain drains any machine, either with its volumes or while a move may be using it.
func (t *trial) drain(ctx context.Context) error {
	name, flag := pick(t, t.machines[:]).Name, "--move-volumes"
	for _, i := range instances {
		if err := t.confirm(ctx, i); err != nil {
			return err
		}
	}
	if t.chance(2) || name == t.machines[0].Name { // the Compose writer cannot move
		flag = ""
		if err := t.startMove(ctx, pick(t, instances)); err != nil {
			return err
		}
	}
	t.try(ctx, "node drain %s --wait --deadline 3s %s", name, flag)
	return retry(ctx, func() error {
		t.try(ctx, "node deactivate %s", name) // reactivate would fail if the drain did
		_, err := t.command(ctx, "node reactivate %s", name)
		return err
	})
}

// upgrade replaces one daemon during a move.
func (t *trial) upgrade(ctx context.Context) error {
	t.forfeits = true
	if err := t.startMove(ctx, pick(t, instances)); err != nil {
		return err
	}
	m := t.machines[t.subject]
	logf("upgrading %s", m.Name)
	m.daemon.Kill()
	m.daemon.Muster = t.muster
	return m.daemon.Start()
}
