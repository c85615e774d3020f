package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/deploy/faults/oracle"
	"muster/deploy/testbed"
)

// loseMachine destroys a machine, and follows the manual: it marks the node gone and restores the latest backups.
func (t *trial) loseMachine(ctx context.Context) error {
	m := t.machines[t.subject]
	unlucky := pick(t, instances) // ensures that the machine has a volume
	if err := t.confirm(ctx, unlucky); err != nil {
		return err
	}
	t.try(ctx, "service move %s --to %s", unlucky.args(), m.Name)
	if err := t.awaitMove(ctx, unlucky); err != nil {
		return err
	}
	lost := map[instance]oracle.Data{} // writes that were in scheduled backups before the loss
	for _, i := range instances {
		host, err := t.hostOf(ctx, i)
		if err == nil && host == m.Name {
			lost[i], err = t.prepareLoss(ctx, i)
		}
		if err != nil {
			return err
		}
	}
	logf("destroying %s", m.Name)
	t.forfeits, t.machines[t.subject] = true, nil
	if err := errors.Join(m.powerOff(), m.Release(), os.Remove(m.image())); err != nil {
		return err
	}
	if err := errors.Join(t.insist(ctx, "node gone %s", m.Name), t.addMachine(ctx, t.subject, t.muster),
		t.insist(ctx, "node rm %s --force", m.Name), testbed.Pause(ctx, t.linger)); err != nil {
		return err
	}
	for i, want := range lost {
		found, err := scanScheduledBackups(t.path("s3"), i)
		if err := errors.Join(err, t.confirm(ctx, i)); err != nil {
			return err
		}
		t.journal.read().Require("every scheduled backup of "+string(i), found, want)
		if err := retry(ctx, func() error { return t.restoreLatest(ctx, i) }); err != nil {
			return err
		}
	}
	return nil
}

// restoreLatest restores an instance's newest backup. A move through a node of an earlier release starts a new lineage,
// and muster then asks for the backup's name.
func (t *trial) restoreLatest(ctx context.Context, i instance) error {
	_, err := t.command(ctx, "volume restore %s", i.args())
	if err != nil && t.from != t.muster && strings.Contains(err.Error(), "give the full name") {
		t.counts["restores-by-name"]++
		_, err = t.command(ctx, "volume restore %s %s", i.args(), t.backups[i][len(t.backups[i])-1].url)
	}
	return err
}

// prepareLoss backs an instance up, and returns those of its current writes that scheduled backups hold.
func (t *trial) prepareLoss(ctx context.Context, i instance) (oracle.Data, error) {
	current := t.journal.current(i)
	if err := retry(ctx, func() error { return t.backUp(ctx, i) }); err != nil {
		return nil, err
	}
	t.journal.record("restore", i, current)
	scheduled, err := scanScheduledBackups(t.path("s3"), i)
	for session, n := range scheduled {
		scheduled[session] = min(n, current[session])
	}
	return scheduled, err
}

// snapshotKey is the file with the key of all snapshots.
const snapshotKey = "snapshot.key"

func (t *trial) saveSnapshot(ctx context.Context) error {
	file := t.path(fmt.Sprintf("%d.snapshot", len(t.snapshots)))
	t.snapshots = append(t.snapshots, file)
	return t.insist(ctx, "cluster snapshot save %s --key %s", file, t.path(snapshotKey))
}

// restoreAnySnapshot moves an instance, and then restores any snapshot from before the move.
func (t *trial) restoreAnySnapshot(ctx context.Context) error {
	file, i := pick(t, t.snapshots), pick(t, instances)
	if err := errors.Join(t.startMove(ctx, i), t.awaitMove(ctx, i)); err != nil {
		return err
	}
	return t.restoreSnapshot(ctx, file)
}

// restoreSnapshotOfMove moves an instance, and then restores the snapshot in which that move is unfinished.
func (t *trial) restoreSnapshotOfMove(ctx context.Context) error {
	i := pick(t, instances)
	if err := errors.Join(t.startMove(ctx, i), t.saveSnapshot(ctx), t.awaitMove(ctx, i)); err != nil {
		return err
	}
	return t.restoreSnapshot(ctx, t.snapshots[len(t.snapshots)-1])
}

// restoreSnapshot rolls the cluster's state back. No volume may go back with it.
func (t *trial) restoreSnapshot(ctx context.Context, file string) error {
	if err := testbed.Pause(ctx, t.upTo(6*time.Second)); err != nil {
		return err
	}
	t.console.daemon.Kill()
	const restoreCommand = "cluster snapshot restore %s --key %s --confirm muster"
	if _, err := t.command(ctx, restoreCommand, file, t.path(snapshotKey)); err != nil {
		return err
	}
	if err := errors.Join(t.console.daemon.Start(), testbed.Pause(ctx, t.linger)); err != nil {
		return err
	}
	if len(t.journal.read().Violations) > 0 {
		return nil
	}
	moves, err := t.list(ctx, "moves")
	for _, m := range moves {
		if m.isActive() { // doctor advises this for a move that is stuck
			t.try(ctx, "service move %s --cancel", m.instance().args())
		}
	}
	return errors.Join(err, retry(ctx, func() error {
		unresolved := errors.Join(t.resolveDifferences(ctx), t.scaleUp(ctx))

		// `up --detach` waits for an update, which may need a volume that only the next attempt attaches.
		attempt, cancel := context.WithTimeout(ctx, recoveryTimeout/4)
		defer cancel()
		return errors.Join(unresolved, t.composeUp(attempt, t.project))
	}))
}

// namesWriter matches the description of a difference that concerns a running writer.
var namesWriter = regexp.MustCompile(`instance (0 of /|1 of /files)`)

// onlyCandidate matches a missing volume whose remedy names a single volume to attach.
var onlyCandidate = regexp.MustCompile(`instance (\d+) of (\S+) no longer exists.* which may be (\S+) on \S+$`)

var missingIndex = regexp.MustCompile(`instance (\d+) of \S+ no longer exists`)

type difference struct{ ID, Kind, What, Remedy, Confirm string }

// The Compose writer is stopped while it has its other name, so no task shows which of its volumes is current.
const writerMissing = "instance 0 of /shop/writer no longer exists"

var candidateVolume = regexp.MustCompile(`^(\S+) on \S+ \(generation (\d+)\) may have the current data`)

// newestCandidate returns the volume with the highest generation that may replace a missing one, or "".
func newestCandidate(missing difference, all []difference) (id string) {
	highest := 0
	for _, d := range all {
		match := candidateVolume.FindStringSubmatch(d.What)
		if match == nil {
			continue
		}
		isOfWriter := strings.Contains(missing.What, writerMissing) && strings.HasPrefix(match[1], "shop_writer.")
		generation, _ := strconv.Atoi(match[2]) // it has only digits
		if (isOfWriter || strings.Contains(missing.Remedy, match[1])) && generation > highest {
			id, highest = match[1], generation
		}
	}
	return id
}

// resolveDifferences acts on the report of `muster cluster recovery`, and returns nil if nothing was left to do. It never
// accepts older or empty data.
func (t *trial) resolveDifferences(ctx context.Context) (open error) {
	var report struct{ Differences []difference }
	if err := t.get(ctx, "/muster/v1/recovery", &report); err != nil {
		return err
	}
	reports := func(text string) bool {
		return slices.ContainsFunc(report.Differences, func(d difference) bool { return strings.Contains(d.What, text) })
	}
	const switched, candidate = "has switched volumes since", "may have the current data"
	complete := !slices.ContainsFunc(report.Differences, func(d difference) bool { return d.Kind == "node" })
	for _, d := range report.Differences {
		index, newest := missingIndex.FindStringSubmatch(d.What), newestCandidate(d, report.Differences)
		switch only := onlyCandidate.FindStringSubmatch(d.What + "; " + d.Remedy); {
		case d.Kind == "orphan", d.Kind == "image":
			continue
		case d.Kind == "retention", d.Kind == "move" && d.Confirm != "",
			d.Kind == "conflict" && strings.Contains(d.What, "still running"):
			t.try(ctx, "cluster recovery confirm %s", d.ID)
		case d.Kind == "superseded": // otherwise `compose up` removes the service
			if name, _, _ := strings.Cut(d.What, " "); t.project.has(strings.TrimPrefix(name, "/shop/")) {
				t.try(ctx, "cluster recovery confirm %s", d.ID)
			}
		case complete && only != nil && namesWriter.MatchString(d.What):
			t.counts["attached"]++
			t.try(ctx, "volume recover %s --index %s --wait=false", only[3], only[1])
		case complete && index != nil && newest != "" && namesWriter.MatchString(d.What):
			t.counts["attached"]++
			t.try(ctx, "volume recover %s --index %s --wait=false", newest, index[1])
		case complete && strings.Contains(d.What, candidate) && // a copy that no instance is looking for
			(strings.Contains(d.What, "no task has used it") || !reports(switched) && !reports("no longer exists")):
			t.counts["conflicts-discarded"]++
			t.try(ctx, "cluster recovery discard %s", d.ID)
		case complete && strings.Contains(d.What, switched) && !reports(candidate) && !reports("has run as"):
			t.counts["conflicts-confirmed"]++ // the move was interrupted before any task used its target
			t.try(ctx, "cluster recovery confirm %s", d.ID)
		case d.Kind == "missing" && !namesWriter.MatchString(d.What), // a spare volume that a conflict has left
			!slices.Contains([]string{"node", "service", "conflict", "missing"}, d.Kind):
			t.try(ctx, "cluster recovery discard %s", d.ID)
		}
		logf("difference %s: %s", d.ID, d.What)
		open = fmt.Errorf("unresolved after the recovery: %s", d.What)
	}
	return open
}
