package services

import (
	"maps"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
)

// A recovered state can have a service that was renamed or replaced since. Its successor still runs on the same group
// volumes, so starting it again would give them a second writer. It waits until a user removes or confirms it.

// holdSuperseded records the services that a node does not run, while it runs a new writer of their group volumes. It
// must be called before the inventory's tasks are adopted.
func (rec *recoverer) holdSuperseded(inventory placement.Inventory) {
	running := map[string]bool{}
	for _, i := range inventory.Instances {
		if i.Running {
			running[placement.ServiceOf(i.Instance)] = true
		}
	}

	for _, i := range inventory.Instances {
		if !i.Running {
			continue
		}
		successor := placement.ServiceOf(i.Instance)
		for _, name := range i.WrittenGroupVolumes {
			writers := rec.writersOn(&inventory.Node, path.Dir(successor), name)
			if slices.Contains(writers, successor) {
				continue
			}
			for _, id := range writers {
				if !running[id] && !runsOnce(rec.services[id].App) { // completion.go holds the others
					setKey(&rec.current.Superseded, id, recovery.Successor{Service: successor, Host: inventory.Node.Host})
					rec.write(recoveryKey, rec.current)
				}
			}
		}
	}
}

// writersOn returns the services that are meant to write to a group volume on a node.
func (rec *recoverer) writersOn(n *placement.Node, group, name string) (ids []string) {
	for id, sv := range rec.services {
		if sv.App == nil || sv.Active == nil || path.Dir(id) != group || !isWanted(sv.App) {
			continue
		}
		mounts := sv.Active.GroupMounts()
		at := slices.IndexFunc(mounts, func(m definition.GroupMount) bool { return m.Name == name && m.IsWritten() })
		if at < 0 {
			continue
		}

		// The volume may have moved there since. A confined node could claim that in order to stop any service.
		movable := mounts[at].Shared || rec.storage.SharesOneCopy(storage.GroupVolumeID(group, name))
		mayHaveMoved := movable && (!n.Confined() || placement.Matcher(sv.Active.FollowingVolumes(true))(n))
		if mayHaveMoved || slices.ContainsFunc(sv.sortedInstances(), func(i *Instance) bool { return i.Host == n.Host }) {
			ids = append(ids, id)
		}
	}
	return ids
}

func isWanted(a *definition.App) bool { return a.Instances > 0 || a.IsGlobal() }

// releaseSuperseded ends the hold of a service that was stopped or removed. A change does not end it, because setting a
// secret is one.
func (rec *recoverer) releaseSuperseded(sv *Service) {
	if _, held := rec.current.SuccessorOf(sv.id); held && (sv.App == nil || !isWanted(sv.App)) {
		rec.endHold(sv.id)
	}
}

func (rec *recoverer) endHold(service string) {
	delete(rec.current.Superseded, service)
	rec.write(recoveryKey, rec.current)
}

func (rec *recoverer) describeSuperseded() (out []recovery.Difference) {
	for _, id := range slices.Sorted(maps.Keys(rec.current.Superseded)) {
		next := rec.current.Superseded[id]
		d := recovery.NewDifference(recovery.Superseded, id,
			"%s waits for confirmation to start: it was not running, and may have been "+
				"replaced by %s, which was writing to the same volume on %s", id, next.Service, next.Host)
		d.Remedy = "if it was replaced, run `muster compose up --remove-orphans` with the current file, or " +
			"`muster service rm " + id + "`"
		d.Confirm, d.OnConfirm = "start it, even if the other service is running", func(time.Time) error {
			rec.endHold(id)
			return nil
		}
		out = append(out, d)
	}
	return out
}
