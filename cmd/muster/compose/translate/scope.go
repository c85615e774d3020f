package translate

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/muster/compose/storage"
)

func (v *volume) userNames() string {
	var names []string
	for _, s := range v.users {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

func (v *volume) usedBy(global bool) bool {
	return slices.ContainsFunc(v.users, func(s *service) bool { return s.global == global })
}

// place creates the storage of a new volume, or adapts that of an existing one to its users.
func (t *translator) place(v *volume) {
	first := v.users[0]
	if v.stored == nil {
		t.create(v)
	} else if err := t.changeScope(v, cmp.Or(v.scope, t.neededScope(v))); err != nil {
		t.fail(v.key, "%s would not get the data of the %s: %v; undo the change, or mount another volume to start empty",
			v.userNames(), v.source, err)
	}
	switch v.source.Kind {
	case storage.Named:
		// An anonymous mount that has inherited the volume does not say whether it is external.
		v.stored.External = v.external || v.stored.External && !strings.HasPrefix(v.key, "volumes.")
	case storage.Bind:
		v.stored.LocalPath = filepath.Join(t.Project.WorkingDir, v.source.Name)
	}
	switch scope := v.stored.Scope; {
	case v.scope == storage.Instance && (len(v.users) > 1 || first.Kind != Service):
		t.fail(v.key, "the scope instance needs exactly one service and no job, but it is used by %s", v.userNames())
	case v.scope != "":
	case scope == storage.Instance && first.several() && v.source.Kind != storage.Anonymous:
		t.warn(v.key, "each instance of %s has its own copy of the volume", v.userNames())
	case scope == storage.PerNode && len(v.users) > 1:
		t.warn(v.key, "each node has its own copy of the volume, because a global service uses it")
	case scope == storage.Shared && (len(v.users) > 1 || first.several()):
		t.note(v.key, "all containers of %s run on one node, because they share a volume", v.userNames())
	}
}

func (t *translator) create(v *volume) {
	first, scope := v.users[0], v.scope
	private := len(v.users) == 1 && first.Kind == Service
	switch t.planImport(v); {
	case v.imported != nil:
		scope = storage.Shared
	case scope != "":
	case private && (v.source.Kind == storage.Anonymous || first.global && v.wantsStandby()):
		scope = storage.Instance
	case v.usedBy(true):
		scope = storage.PerNode
	case !private || first.several() || v.inactive || v.external:
		scope = storage.Shared
	default:
		scope = storage.Instance
	}
	at := storage.Location{Path: path.Join(GroupVolumeDir, v.dir)}
	switch {
	case scope == storage.Instance:
		at = storage.Location{Service: first.ID, Path: v.dir}
	case v.external && v.dir != GroupVolumeDir:
		at.Path = v.dir
	}
	if v.source.Kind == storage.Bind && v.imported != nil {
		t.note(v.key, "%s becomes a volume on one node, which starts with the local files; "+
			"with :ro, up to 4 MiB can run on any node", v.source.Name)
	} else if v.source.Kind == storage.Bind {
		t.note(v.key, "%s is missing or empty, so it becomes a volume in the cluster", v.source.Name)
	}
	v.stored = t.Storage.Create(v.source, scope, at)
	v.stored.Import = v.imported
	t.out.NewVolumes = append(t.out.NewVolumes, v.stored)
}

// neededScope returns the scope in which the users of an existing volume see its data.
func (t *translator) neededScope(v *volume) storage.Scope {
	first, scope := v.users[0], v.stored.Scope
	switch {
	case scope == storage.Instance && len(v.users) == 1 && first.ID == v.stored.Service:
		separate := v.source.Kind == storage.Anonymous || first.global || len(t.Storage.Copies(v.stored)) > 1
		mounted := t.Storage.Users[first.ID]
		if !first.several() || separate || mounted.Several && mounted.Uses(v.stored) {
			return scope
		}
	case (scope == "" || scope == storage.PerNode) && v.usedBy(true), t.staysOnEachNode(v):
		return storage.PerNode
	case scope == storage.PerNode:
		// Without a global user, a new container could start on a node that lacks the data.
		if !slices.ContainsFunc(v.users, func(s *service) bool {
			deployed := t.Storage.Users[s.ID]
			return deployed.Global || !deployed.Uses(v.stored)
		}) {
			return scope
		}
	}
	return storage.Shared
}

// staysOnEachNode reports whether a volume is in the persistent volumes of a global service, and still has a global
// user. A stopped service is not marked as global.
func (t *translator) staysOnEachNode(v *volume) bool {
	return v.stored.Service != "" && v.usedBy(true) &&
		(t.Storage.Users[v.stored.Service].Global || len(t.Storage.Copies(v.stored)) > 1)
}

// changeScope gives an existing volume a scope. It fails if any user would then lack the data.
func (t *translator) changeScope(v *volume, scope storage.Scope) error {
	switch stored := v.stored; {
	case scope == storage.Instance && stored.Service != v.users[0].ID:
		return fmt.Errorf("it is in %s, and cannot be moved to the scope instance", stored.Location)
	case scope == stored.Scope:
		return nil
	case stored.AwaitsImport():
		return errors.New("its import has not finished")
	case scope == storage.Shared:
		return t.Storage.MakeShared(stored)
	case scope == storage.PerNode && t.staysOnEachNode(v):
		return t.Storage.MakePerNode(stored)
	case stored.Scope == "" || stored.Scope == storage.Shared && !v.usedBy(false):
		stored.Scope, stored.Node = scope, ""
		return nil
	}
	return fmt.Errorf("it has the scope %s, and with the scope %s it would be empty on other nodes",
		v.stored.Scope, scope)
}

// checkMountPoints compares the service's mounts with the deployed ones. The storage behind a mount point may change
// only if the file names another volume.
func (s *service) checkMountPoints() {
	for _, target := range sortedKeys(s.Storage.Users[s.ID].Mounts) {
		before, _ := s.Storage.VolumeMountedAt(s.ID, target)
		var now mount
		if at := slices.IndexFunc(s.mounts, func(m mount) bool { return m.target == target }); at >= 0 {
			now = s.mounts[at]
		}
		switch {
		case before == nil || now.volume != nil && now.volume.stored == before:
		case slices.ContainsFunc(s.extraVolumes(), func(v map[string]any) bool { return v["containerPath"] == target }):
		case now.volume != nil && len(before.Sources) == 0 && before.Dir() == now.volume.dir:
			s.failAt("volumes", "%s would change from %s to %s, although the file names the same volume: "+
				"remove the mount and run `up` first to confirm that",
				target, before.Location, now.volume.stored.Location)
		default:
			s.warnAt("volumes", "%s no longer has the %s, whose data is kept", target, before.Source())
		}
	}
}
