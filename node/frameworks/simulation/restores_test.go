package simulation

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/frameworks/storage/restore"
	"muster/node/frameworks/storage/transfer"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// This file sends a user's requests for backups and other data through package restore, and does the I/O of the HTTP API.

// backupDirectory is the backup.to of all generated definitions.
const backupDirectory = "/backups"

// fetchTime is how long the API takes to list backups, or waits before it retries. Faults can come in between.
const fetchTime = 100 * time.Millisecond

// admin may use all volumes, and needs no secrets.
type admin struct{}

func (admin) MayUse(_, _ string) error                       { return nil }
func (admin) MayRead(*definition.App, string, string) error  { return nil }
func (admin) MayDecrypt(*definition.App, string, bool) error { return nil }
func (admin) CheckCredentials(_, _, _, _ string) error       { return nil }
func (admin) CheckKey(_, _, _ string) error                  { return nil }

// withWriters is like request, but first waits until a new leader knows the writers of all volumes.
func (w *world) withWriters(do func(*batch) error) {
	w.services.enqueue(func(b *batch) {
		err := w.scheduler().Storage().IndexWriters(b.now)
		if errors.Is(err, storage.ErrLoadingJobs) {
			w.inTerm(fetchTime, func() { w.withWriters(do) })
			return
		}
		w.checkRejection(do(b))
		w.recordDefinitions()
	})
}

// indexOf returns the index in a step's second argument. The volumes of a project are named without one.
func (w *world) indexOf(st step) *int {
	if len(st.args) < 2 || w.scenario.has("project") {
		return nil
	}
	return new(st.number(1))
}

// volumeIDsOf returns the ID of a service, and those of its group volumes and of all volumes with a common writer.
func (w *world) volumeIDsOf(service string) []string {
	ids := slices.AppendSeq(w.scheduler().Storage().WriterVolumeIDs(service), maps.Keys(w.scheduler().Storage().RelatedIDs(service, false)))
	slices.Sort(ids)
	return slices.Compact(ids)
}

func isSingleVolume(st step) bool { return strings.HasSuffix(st.op, "-single") }

// backUpManually writes one archive to backupDirectory.
func (w *world) backUpManually(st step) {
	r := restore.BackupRequest{SingleVolume: isSingleVolume(st), Authorize: admin{}.MayUse}
	w.withWriters(func(*batch) error {
		sources, err := w.scheduler().Storage().BackupSources(st.args[0], w.indexOf(st))
		if err != nil {
			return err
		}
		if r.SingleVolume {
			sources.Volumes = sources.Volumes[:1]
		}
		plan, err := restore.PlanBackup(r, w.scheduler().Storage(), sources.Volumes)
		if err != nil {
			return err
		}
		w.callWorker(func(ctx context.Context, worker *transfer.Worker) error { return writeArchive(ctx, worker, plan) })
		return nil
	})
}

func writeArchive(ctx context.Context, worker *transfer.Worker, plan restore.Backup) error {
	to := transfer.Target{Store: &wire.Store{Location: backupDirectory}}
	if len(plan.Parts) > 1 {
		var parts []transfer.Part
		for _, p := range plan.Parts {
			parts = append(parts, transfer.Part(p))
		}
		_, err := worker.BackUpParts(ctx, parts, to, nil, nil)
		return err
	}

	result, err := worker.Backup(ctx, plan.Parts[0].Volumes, to, nil, nil)
	if err != nil {
		return err
	}
	return worker.RecordManualBackup(ctx, plan.Parts[0].Volumes, result)
}

func (w *world) restoreLatest(st step) {
	w.restore(restore.Request{Service: st.args[0], Index: w.indexOf(st), From: backupDirectory}, restore.Listings{})
}

// restoreBackup restores the Nth newest backup of any volume of a service.
func (w *world) restoreBackup(st step) {
	var all []backups.Backup
	for _, id := range w.volumeIDsOf(st.args[0]) {
		all = append(all, w.backupsOf(id)...)
	}
	slices.SortFunc(all, backups.Compare)
	if len(all) == 0 {
		return
	}

	b := all[len(all)-1-st.number(1)%len(all)]
	w.restore(restore.Request{
		Service: b.Service, Index: &b.Index, From: path.Join(backupDirectory, b.File()), SingleVolume: isSingleVolume(st),
	}, restore.Listings{})
}

func (w *world) restore(r restore.Request, fetched restore.Listings) {
	r.Access = admin{}
	w.withWriters(func(b *batch) error {
		s := w.scheduler()
		plan, err := restore.Plan(r, s.Storage(), fetched)
		if err != nil {
			return err
		}
		if plan.Need != nil {
			w.inTerm(fetchTime, func() {
				if w.fetch(*plan.Need, &fetched) {
					w.restore(r, fetched)
				}
			})
			return nil
		}

		if _, err := s.Storage().StartMove(b.now, plan.Move, w.machines()); err != nil {
			return err
		}
		w.recordRestore(plan.Move)
		w.recordConsent(r.SingleVolume, plan.Warnings)
		return nil
	})
}

// fetch reports false if retention has deleted the needed archive.
func (w *world) fetch(need restore.Need, into *restore.Listings) bool {
	if d := need.Directory; d != nil {
		into.AddDirectory(*d, w.backupsOf(d.Service))
		return true
	}

	m := restore.Manifest{Location: need.Archive.Location}
	for _, a := range w.archives {
		part := backups.Part{Service: a.Service, Index: a.Index}
		if a.Name() == path.Base(m.Location) {
			m.Parts = slices.Insert(m.Parts, 0, part)
		} else if a.File() == path.Base(m.Location) {
			m.Parts = append(m.Parts, part)
		}
	}
	into.AddManifest(*need.Archive, m)
	return len(m.Parts) > 0
}

// recordRestore tells the model that a user has started a restore.
func (w *world) recordRestore(r storage.MoveRequest) {
	for _, id := range w.volumeIDsOf(r.Service) {
		w.userRestores[id] = true
	}
	if m := w.serviceModels[r.Service]; m != nil && r.Index != nil && *r.Index > 0 {
		if below, _ := w.scheduler().Storage().CurrentVolumes(r.Service, new(*r.Index-1)); below.Instance == "" {
			m.sparse = true // the restore may take the last disk
		}
	}
}

func (w *world) recoverVolume(st step) {
	w.withWriters(func(b *batch) error {
		return w.startFromCopy(b.now, storage.MoveRequest{
			Kind: storage.Recovery, Service: st.args[0], Index: w.indexOf(st), OnDamage: damagePolicy(st),
		})
	})
}

// startFromCopy starts a recovery or an attachment, after it has asked the nodes for the volumes that it would replace.
func (w *world) startFromCopy(now time.Time, r storage.MoveRequest) error {
	s := w.scheduler()
	probed, err := restore.VolumesToProbe(r, s.Storage())
	if err != nil {
		return err
	}
	for _, v := range probed {
		if !w.isAvailable(v) {
			r.AllUnavailable = append(r.AllUnavailable, v.Instance)
		}
	}

	earlier := s.Storage().Moves()
	if _, err := w.startRecovery(now, r); err != nil {
		return err
	}
	for _, m := range s.Storage().Moves() {
		if slices.ContainsFunc(earlier, func(e storage.Move) bool { return e.ID == m.ID }) {
			continue
		}
		if m.Kind == storage.Restore { // there is no standby copy, so the recovery uses a backup
			w.userRestores[m.Service] = true
		}
		if r.Kind == storage.Recovery && m.From != nil && m.Current != nil {
			chosen, lost := m.From.Reservation().Volumes[0].ID, m.Current.Reservation().Volumes[0].ID
			w.checkRecoveryChoice(w.created[chosen], w.created[lost])
		}
	}
	return nil
}

// isAvailable reports whether a node would confirm that it has some volumes.
func (w *world) isAvailable(v storage.VolumeSet) bool {
	if len(v.Volumes) == 0 {
		return false
	}
	_, c := w.readable(v.Reservation)
	return c != nil
}

// changeCopy attaches or wipes the Nth unused copy among all volumes of a service.
func (w *world) changeCopy(st step) {
	w.withWriters(func(b *batch) error {
		s := w.scheduler()
		ids := w.volumeIDsOf(st.args[0])
		unused := slices.DeleteFunc(s.Storage().Volumes(w.machines()), func(v storage.VolumeSet) bool {
			return !slices.Contains(ids, v.Service) || v.Index >= 0 || v.State == storage.Wiping
		})
		if len(unused) == 0 || w.oracle == nil {
			return definition.ErrUnknown
		}

		v := unused[st.number(1)%len(unused)]
		if st.op == "wipe-copy" {
			w.instanceWiped(v.Instance)
			w.giveUpCopies(v.Service, v.CopyOf)
			return w.wipeCopy(b.now, v)
		}
		index := st.number(2)
		if v.GroupVolume != "" { // its copies cannot change their index
			index = max(v.CopyOf, 0)
		}
		return w.attachCopy(b.now, v, restore.AttachRequest{Index: index, SingleVolume: isSingleVolume(st)})
	})
}

// wipeCopy runs `muster volume rm COPY`. If a conflict offers that idle copy of a group volume as the current data, the
// user gives up its writes.
func (w *world) wipeCopy(now time.Time, v storage.VolumeSet) error {
	offersCopy := func(d recovery.Difference) bool {
		return d.ID == recovery.DifferenceID(recovery.Conflict, v.Instance) && d.Confirm != ""
	}
	isDisputed := v.GroupVolume != "" && slices.ContainsFunc(w.scheduler().Differences(w.machines()), offersCopy)
	if err := w.scheduler().Storage().WipeVolumes(now, v.Instance, w.machines()); err != nil || !isDisputed {
		return err
	}

	id := v.Volumes[0].ID
	for _, n := range w.nodes {
		c := n.groups.find(id)
		if c == nil || (c == n.groups.installed[keyOf(id)] && n.usesGroupVolume(keyOf(id))) {
			continue
		}
		if slices.Contains(c.content, w.groupLine(keyOf(id), v.Host).head) {
			w.waiveGroupVolume(keyOf(id), v.Host)
		}
	}
	return nil
}

// attachCopy runs `muster volume recover COPY`.
func (w *world) attachCopy(now time.Time, v storage.VolumeSet, r restore.AttachRequest) error {
	plan, err := w.attachInPlace(now, v, r)
	if !errors.Is(err, storage.ErrNeedsMove) {
		return err
	}
	if err := w.startFromCopy(now, plan.Move); err != nil {
		return err
	}
	w.trustCopies(v.Instance, plan.Move.Parts)
	w.recordConsent(r.SingleVolume, plan.Warnings)
	return nil
}

// attachInPlace attaches a copy unless that needs a move.
func (w *world) attachInPlace(now time.Time, v storage.VolumeSet, r restore.AttachRequest) (restore.Attachment, error) {
	r.Copy = v.Instance
	r.Authorize = admin{}.MayUse
	plan, err := restore.PlanAttachment(r, w.scheduler().Storage(), w.machines())
	if err != nil {
		return plan, err
	}
	if err := plan.AttachInPlace(now, w.scheduler().Storage(), w.machines()); err != nil || w.oracle == nil {
		return plan, err
	}

	w.trustCopies(v.Instance, plan.InPlace)
	for _, p := range plan.InPlace {
		if storage.GroupVolumePath(p.Service) != "" {
			w.forkGroupVolumes()
		}
		w.waiveIndex(p.Service, -1)
		w.oracle.rewound[p.Service] = w.nextSerial()
	}
	// A spare has the data of another index, so it shares no instant with the volumes that it is attached to.
	w.recordConsent(r.SingleVolume || v.State == storage.Spare, plan.Warnings)
	return plan, nil
}

// completeCopiesOf returns the copies of a live volume that reachable nodes have.
func (w *world) completeCopiesOf(live storage.VolumeSet) []storage.VolumeSet {
	return slices.DeleteFunc(w.scheduler().Storage().Volumes(nil), func(v storage.VolumeSet) bool {
		isUnused := v.State == storage.Retained || (v.State == storage.Standby && !v.AsOf.IsZero())
		if v.Service != live.Service || v.CopyOf != live.Index || !isUnused {
			return true
		}
		_, c := w.readable(v.Reservation)
		return c == nil || (c.generation == 0 && c.passed.IsZero())
	})
}

// attachAnyCopy replaces a lost volume with any complete copy of it, even a damaged one.
func (w *world) attachAnyCopy(lost storage.VolumeSet) {
	w.withWriters(func(b *batch) (err error) {
		r := restore.AttachRequest{Index: lost.Index, SingleVolume: true, OnDamage: protection.AcceptDamage}
		for _, v := range w.completeCopiesOf(lost) {
			err = w.attachCopy(b.now, v, r)
			if err == nil {
				break
			}
		}
		return err
	})
}

// isUnmatchedCopy reports whether an attachment was rejected because it would mix instants.
func isUnmatchedCopy(err error) bool {
	fields, _ := errors.AsType[definition.Errors](err)
	return len(fields) > 0 && fields[0].Path == "/groupVolumes"
}

// namedCopies returns the copies for which a difference's remedy has the command `muster volume recover COPY`.
func (w *world) namedCopies(d recovery.Difference) []storage.VolumeSet {
	return slices.DeleteFunc(w.scheduler().Storage().Volumes(w.machines()), func(v storage.VolumeSet) bool {
		return !strings.Contains(d.Remedy, "muster volume recover "+storage.CopyID(v.Instance))
	})
}

// recoverNamedCopy attaches the copy of a group volume that the remedy of a difference names, if any. It adds
// --single-volume or --force if an error suggests that.
func (w *world) recoverNamedCopy(d recovery.Difference) {
	w.withWriters(func(b *batch) error {
		for _, v := range w.namedCopies(d) {
			if v.GroupVolume == "" {
				continue
			}
			w.forkGroupVolumes()
			r := restore.AttachRequest{Index: v.CopyOf, SingleVolume: w.failureSuggests(v, "--single-volume")}
			if w.failureSuggests(v, "--force") {
				r.OnDamage = protection.AcceptDamage
			}
			err := w.attachCopy(b.now, v, r)
			if isUnmatchedCopy(err) {
				r.SingleVolume = true
				return w.attachCopy(b.now, v, r)
			}
			return err
		}
		return nil
	})
}

// failureSuggests reports whether a move from a copy has failed, and has printed a command with a flag.
func (w *world) failureSuggests(v storage.VolumeSet, flag string) bool {
	return slices.ContainsFunc(w.scheduler().Storage().Moves(), func(m storage.Move) bool {
		return m.Phase == storage.Failed && strings.Contains(m.Error, storage.CopyID(v.Instance)) &&
			strings.Contains(m.Error, flag)
	})
}

// followRemedy runs the Nth `muster volume recover COPY` that the recovery report prints for a conflict.
func (w *world) followRemedy(st step) {
	w.withWriters(func(b *batch) error {
		var named []storage.VolumeSet
		for _, d := range w.scheduler().Differences(w.machines()) {
			if d.Kind == recovery.Conflict {
				named = append(named, w.namedCopies(d)...)
			}
		}
		if len(named) == 0 {
			return definition.ErrUnknown
		}

		v := named[st.number(0)%len(named)]
		writer := w.knownWriterOn(v)
		err := w.attachCopy(b.now, v, restore.AttachRequest{Index: max(v.CopyOf, 0)})
		if writer != nil {
			w.checkRunningCopiesChosen(writer, v, err)
		}
		return err
	})
}
