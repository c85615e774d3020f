package compose

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"

	"muster/cmd/muster/compose/localdata"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/volumeclient"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/archive"
	"muster/node/volumes/merge"
	"muster/node/volumes/wire"
)

// localEdits holds the changes to the source of a bind mount since it was last copied.
type localEdits struct {
	volume    *storage.Volume
	tree      *localdata.Tree
	index     localdata.Index
	changes   []merge.Change
	deletions []merge.Change // of missing files, until checkDeletions has added them to changes
	missing   []string       // entries that the volume keeps although they no longer exist locally
}

func (e *localEdits) String() string {
	return fmt.Sprintf("%s to the %s", output.Count(len(e.changes), "local change"), e.volume.Source())
}

// localName returns the name of an entry relative to the project.
func (e *localEdits) localName(name string) string {
	if e.volume.IsFile() {
		name = ""
	}
	return path.Join(e.volume.Source().Name, name)
}

func (e *localEdits) joinNames(names []string) string {
	var local []string
	for _, name := range names {
		local = append(local, e.localName(name))
	}
	return output.JoinTruncated(local, ", ")
}

// planEdits returns the edits to copy, and fails if any cannot be copied. It changes nothing.
func (u *update) planEdits() (all []*localEdits, _ error) {
	for _, v := range u.importedVolumes() {
		if v.AwaitsImport() || v.Source().Kind != storage.Bind {
			continue
		}
		before, err := localdata.DecodeIndex(v.Import.Index)
		if err != nil {
			return nil, fmt.Errorf("config %s has an invalid index of the %s: %w", u.inventory.record.name, v.Source(), err)
		}
		e, err := u.findEdits(v, before)
		hasEdits := err == nil || errors.Is(err, errTypeChanged)
		if err == nil {
			err = u.checkDeletions(e)
		}
		if err == nil && len(e.changes) > 0 {
			err = u.checkEdits(e)
		}
		switch neverCopied := func(name string) bool { return len(before) > 0 && before[name] == "" }; {
		case err == nil:
			all = append(all, e)
			if len(e.missing) > 0 {
				warnf(u.cmd, "the cluster keeps the files that are missing here, until you delete them in a container: %s",
					e.joinNames(e.missing))
			}
		case slices.ContainsFunc(v.Import.NewMounts, neverCopied): // a service would start without its files
			return nil, importError(v, err)
		case hasEdits && u.oneOff == "": // `run` does not claim that the project matches its files
			return nil, copyError(v, err)
		case e.tree != nil || !errors.Is(err, fs.ErrNotExist): // the source is not needed after its import
			warnf(u.cmd, "local changes to the %s are not copied: %v", v.Source(), err)
		}
	}
	return all, nil
}

func copyError(v *storage.Volume, err error) error {
	return fmt.Errorf("cannot copy the local changes to the %s: %w", v.Source(), err)
}

var errTypeChanged = errors.New("a file has replaced a directory, or the reverse: rename it to import it again")

func (u *update) findEdits(v *storage.Volume, before localdata.Index) (e *localEdits, err error) {
	e = &localEdits{volume: v}
	if e.tree, err = localdata.Scan(v.LocalPath); err != nil {
		return e, err
	}
	if e.tree.IsFile != v.IsFile() {
		return e, errTypeChanged
	}
	if e.index, err = e.tree.Index(); err != nil {
		return e, err
	}
	e.changes, e.missing = e.index.Advance(before)
	for i, c := range e.changes {
		e.changes[i].Force = u.mayOverwrite(e.localName(c.Path))
	}
	e.deletions = e.tree.Deletions(before, e.missing, localdata.Checkout(v.Import.Checkout))
	return e, nil
}

// checkDeletions adds the deletions to the changes, unless a container has changed one of their files. They may then be
// parts of a database, so all of them stay.
func (u *update) checkDeletions(e *localEdits) error {
	if len(e.deletions) == 0 {
		return nil
	}
	result, err := u.merge(e, func(add archive.AddFunc) error { return localdata.WriteList(add, e.deletions) })
	if err != nil || len(result.Conflicts) > 0 || !result.MergeDeletes {
		return err
	}
	e.changes = append(e.changes, e.deletions...)
	for _, c := range e.deletions {
		delete(e.index, c.Path)
	}
	e.missing = slices.DeleteFunc(e.missing, func(name string) bool { return e.index[name] == "" })
	return nil
}

func (u *update) mayOverwrite(name string) bool {
	return slices.ContainsFunc(u.overwrite, func(dir string) bool { return contains(dir, filepath.FromSlash(name)) })
}

// checkEdits finds the obstacles to a copy before any service stops.
func (u *update) checkEdits(e *localEdits) error {
	for _, id := range sortedKeys(u.usersOf(e).summary()) {
		_, removed := u.obsolete().summary()[id]
		if !removed && !slices.ContainsFunc(u.units, func(unit *translate.Unit) bool { return unit.ID == id }) {
			return fmt.Errorf("%s would have to restart: run `muster compose up` for it too, or remove it", id)
		}
	}
	if err := u.checkRestartable(u.usersOf(e)); err != nil {
		return err
	}
	if err := u.current.checkNoOneOffRuns(func(id string) bool { return u.mountsEdit(id, e) }); err != nil {
		return err
	}
	if err := u.checkIdle(e.tree); err != nil {
		return err
	}
	return u.sendEdits(e, localdata.WriteList)
}

// usersOf returns the services and jobs that mount an edited file.
func (u *update) usersOf(e *localEdits) *deployed {
	return u.current.active().where(func(id string, _ map[string]string) bool { return u.mountsEdit(id, e) })
}

func (u *update) mountsEdit(id string, e *localEdits) bool {
	for _, mounted := range u.storage.Users[id].Mounts {
		for _, c := range e.changes {
			_, inside := e.volume.Join(c.Path).RelativeTo(mounted)
			if _, around := mounted.RelativeTo(e.volume.Join(c.Path)); inside || around {
				return true
			}
		}
	}
	return false
}

func (u *update) merge(e *localEdits, entries func(archive.AddFunc) error) (wire.Result, error) {
	_, listed := u.inventory.find(storage.Disk{Node: e.volume.Node}, e.volume.Path)
	to := volumeclient.GroupUpload{Merge: true}
	to.Lineage, to.Generation = listed.Lineage, listed.Generation
	return u.upload(e.volume, to, 0, entries)
}

func (u *update) sendEdits(e *localEdits, write func(archive.AddFunc, []merge.Change) error) error {
	result, err := u.merge(e, func(add archive.AddFunc) error { return write(add, e.changes) })
	if err == nil && result.Conflicts != nil {
		return fmt.Errorf("%w %s\nTo keep the container's version, undo your change or move your file away. "+
			"`up --overwrite PATH` uses your file, but would corrupt a database",
			errConflict, e.joinNames(result.Conflicts))
	}
	return err
}

var errConflict = errors.New("a container has also changed")

// copyEdits stops the users of edited files, and updates the files. The release starts the users again. An
// obstacle that has appeared since planEdits must not leave them stopped, so it is only recorded in u.uncopied.
func (u *update) copyEdits(edits []*localEdits) error {
	for _, e := range edits {
		err := u.stopAndCopy(e)
		// A container wrote to a file when it stopped, or another one mounts it. The volume is unchanged.
		if failure, ok := errors.AsType[*wire.Error](err); errors.Is(err, errConflict) || ok && failure.InUse {
			u.uncopied = errors.Join(u.uncopied, copyError(e.volume, err))
			continue
		} else if err != nil {
			return fmt.Errorf("copy %v: %w\nRun the command again to finish that and to start its services", e, err)
		}
		if e.volume.Import.Index, err = e.index.Encode(); err != nil {
			return err
		}
		e.volume.Import.Checkout = string(e.tree.Checkout())
		if err := u.inventory.record.store(u.cmd.Context(), u.nodes, u.storage.Record); err != nil {
			return err
		}
	}
	return nil
}

func (u *update) stopAndCopy(e *localEdits) (err error) {
	if len(e.changes) == 0 {
		return nil
	}
	output.Notef(u.cmd, "copying %v", e)
	users := u.usersOf(e)
	users.services = slices.DeleteFunc(users.services, func(a *marathon.App) bool {
		return a.Labels[translate.ServiceLabel] == u.oneOff // it is not running, and start would skip it after a removal
	})
	if err := u.stopUsers(projects.Down, &deployed{jobs: users.jobs}, projects.Command{}); err != nil {
		return err
	}
	if err := u.stopUsers(projects.Stop, &deployed{services: users.services}, projects.Command{ForUpdate: true}); err != nil {
		return err
	}
	if u.current, err = fetchDeployed(u.cmd.Context(), u.nodes, u.project.Name); err != nil {
		return err
	}
	return whenUnused(u.cmd.Context(), func() error { return u.sendEdits(e, e.tree.WriteChanges) })
}
