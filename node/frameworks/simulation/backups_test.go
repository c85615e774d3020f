package simulation

import (
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// This file serves the requests for backups. All nodes share one store, whatever its location.

// An archive is a stored backup of one instance or group volume. The parts of a shared file have the same Time and
// File. Package backups decides which ones expire, and which one is restored.
type archive struct {
	backups.Backup
	content []uint64 // of the first volume
}

// backupTime is how long a node takes to write an archive. Faults and requests can come in between.
const backupTime = 8 * time.Second

// backupsOf returns a service's backups, oldest first.
func (w *world) backupsOf(service string) (all []backups.Backup) {
	for _, a := range w.archives {
		if a.Service == service {
			all = append(all, a.Backup)
		}
	}
	slices.SortFunc(all, backups.Compare)
	return all
}

func (c *volumeCall) serveList() error {
	c.deliver(requestLatency, volumeResponse{data: must(json.Marshal(c.w.backupsOf(c.Service)))})
	return nil
}

func (c *volumeCall) serveBackup() error {
	hasData := func(v *volume) bool { return !v.isBlank() }
	if c.Generation == generation.Unspecified && !slices.ContainsFunc(c.volumes, hasData) {
		return permanent("the copy has no data")
	}
	if c.node.full {
		return errDiskFull
	}
	states, taken, err := c.captureForBackup()
	if err != nil {
		return err
	}
	c.continueAfter(backupTime, func() error {
		c.checkComplete(states)
		c.respond(c.storeArchive(states, taken), nil)
		return nil
	})
	return nil
}

// captureForBackup returns the data of a backup, and its time.
func (c *volumeCall) captureForBackup() (states []capture, taken time.Time, _ error) {
	first := c.volumes[0]
	switch {
	case c.Ticket != "":
		return c.borrowSnapshot()
	case first.isCopy():
		if len(c.Parts) > 0 && slices.ContainsFunc(c.volumes, func(v *volume) bool { return !v.passed.Equal(first.passed) }) {
			return nil, taken, errors.New("the standby copies of the writer's volumes are from different instants")
		}
		return c.capture(), first.passed, c.readCopy()
	case !c.Time.IsZero() && !c.isInUse():
		return c.capture(), c.Time, nil
	}
	return c.capture(), c.w.now, nil
}

func (c *volumeCall) borrowSnapshot() (states []capture, taken time.Time, _ error) {
	e := c.node.findExport(c.Ticket)
	if e == nil {
		return nil, taken, errors.New("the snapshot no longer exists")
	}
	for _, v := range c.volumes {
		at := slices.Index(e.volumes, v)
		if at < 0 {
			return nil, taken, errors.New("the snapshot has other volumes")
		}
		states = append(states, e.snapshot[at])
	}
	return states, e.arrived, nil
}

// checkComplete checks that no volume has lost data while it was being archived. A node lets passes wait for a backup.
func (c *volumeCall) checkComplete(states []capture) {
	for n, v := range c.volumes {
		if acknowledged := len(states[n].content); !v.isCopy() && len(v.content) < acknowledged {
			c.w.fail("backup-partial", "the backup of %s has %d of %d writes", v.id, len(v.content), acknowledged)
		}
	}
}

// storeArchive lists an archive among the backups of each of its parts, and applies their retention.
func (c *volumeCall) storeArchive(states []capture, taken time.Time) wire.Result {
	result := wire.Result{Time: taken.UTC(), Recipient: c.Recipient}
	if len(c.Parts) > 0 {
		result.Lineages = c.describeHistory().Lineages
	}

	if c.Store == nil { // a download
		return result
	}

	var written []archive
	parts := append([]wire.Part{{Service: c.Service, Index: c.Index, Volumes: c.Volumes, Store: c.Store}}, c.Parts...)
	for n, part := range parts {
		a := archiveOf(part, states[:len(part.Volumes)], result.Time)
		states = states[len(part.Volumes):]
		a.Manual = !c.Store.Scheduled
		for a.Manual && len(parts) == 1 && c.w.isReferenced(a.Name()) {
			a.Time = a.Time.Add(time.Second)
		}
		if n > 0 {
			a.Archive = written[0].Name()
		}
		written = append(written, a)
		if part.Store != nil {
			c.w.putArchive(a)
		}
	}

	for n, part := range slices.Backward(parts) { // the first is last, because references keep its file
		if part.Store != nil && c.Store.Scheduled {
			all := c.w.backupsOf(part.Service)
			for _, old := range backups.Expired(all, written[n].Backup, part.Store.Keep, part.Store.Since) {
				c.w.deleteArchive(old)
			}
		}
	}
	result.Lineage = written[0].Lineage
	result.Location = c.Store.Location + "/" + written[0].Name()
	return result
}

func archiveOf(part wire.Part, states []capture, taken time.Time) archive {
	var lineages []string
	for _, s := range states {
		lineages = append(lineages, s.lineage)
	}
	b := backups.Backup{
		Service: part.Service, Index: part.Index, Time: taken.Truncate(time.Second),
		Lineage: backups.CombineLineages(lineages), Verified: true,
	}
	if part.Store != nil {
		b.Node = part.Store.Node
	}
	return archive{b, states[0].content}
}

// putArchive replaces a backup of the same name.
func (w *world) putArchive(a archive) {
	w.logf("backup %s holds %v", a.Name(), a.content)
	w.archives = slices.DeleteFunc(w.archives, func(old archive) bool { return old.Backup == a.Backup })
	w.archives = append(w.archives, a)
}

// isReferenced reports whether a file holds further volumes.
func (w *world) isReferenced(name string) bool {
	return slices.ContainsFunc(w.archives, func(a archive) bool { return a.Archive == name })
}

// deleteArchive checks that another backup has the archive's last write. If a user has returned to older data since,
// it need only have the first. A file stays as long as another part refers to it.
func (w *world) deleteArchive(b backups.Backup) {
	name := b.Name()
	if w.isReferenced(name) {
		return
	}
	at := slices.IndexFunc(w.archives, func(a archive) bool { return a.Backup == b })
	content := w.archives[at].content
	w.archives = slices.Delete(w.archives, at, at+1)
	if len(content) == 0 {
		return
	}

	needed := content[len(content)-1]
	if needed < w.oracle.rewound[b.Service] {
		needed = content[0]
	}
	if !slices.ContainsFunc(w.archives, func(a archive) bool { return slices.Contains(a.content, needed) }) {
		w.fail("backup-lost", "retention deletes %s, the last backup with write %d", name, needed)
	}
}

func (c *volumeCall) serveRestore() error {
	if err := c.beginWriting(); err != nil {
		return err
	}
	dir, a, err := c.chooseArchive()
	if err != nil {
		return permanent(err.Error())
	}

	c.continueAfter(passTime, func() error {
		if err := c.checkWritable(); err != nil {
			return err
		}
		for _, v := range c.volumes {
			c.w.checkOverwrite(v)
			v.content, v.lineage = a.content, backups.BranchLineage(a.Lineage, v.id)
		}
		lineage := backups.CombineLineages(c.describeHistory().Lineages)
		c.respond(wire.Result{Time: a.Time, Location: dir + a.File(), Lineage: lineage}, nil)
		return nil
	})
	return nil
}

// chooseArchive returns the request's part of the file that its store names, or else of the latest backup.
func (c *volumeCall) chooseArchive() (dir string, _ archive, _ error) {
	dir, file := path.Split(c.Store.Location)
	if !strings.HasSuffix(file, wire.Extension) {
		dir = c.Store.Location + "/"
		q := backups.Query{Index: c.Index, Node: c.Store.Node, Lineage: c.Store.Lineage}
		latest, err := backups.Latest(c.w.backupsOf(c.Service), q)
		if err != nil && c.w.oracle == nil { // these histories have no data, so any restore may succeed
			b := backups.Backup{Service: c.Service, Index: c.Index, Time: epoch, Lineage: c.volumes[0].lineage}
			return dir, archive{Backup: b}, nil
		}
		if err != nil {
			return dir, archive{}, err
		}
		file = latest.File()
	}

	var inFile []archive
	var parts []backups.Part
	for _, a := range c.w.archives {
		if a.File() == file {
			inFile = append(inFile, a)
			parts = append(parts, backups.Part{Service: a.Service, Index: a.Index})
		}
	}
	if len(parts) == 0 {
		return dir, archive{}, errors.New(file + " does not exist")
	}
	part, err := backups.PartFor(parts, backups.Part{Service: c.Service, Index: c.Index})
	if err != nil {
		return dir, archive{}, err
	}
	return dir, inFile[slices.Index(parts, part)], nil
}
