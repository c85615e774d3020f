package translate

import (
	"path/filepath"
	"regexp"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/storage"
	"muster/node/secrets/catalog"
)

// collectWritableBinds must run before the mounts are taken.
func (t *translator) collectWritableBinds() {
	for _, s := range t.services {
		for _, v := range s.config.Volumes {
			relative, ok := t.localPath(v.Source)
			if ok && v.Type == types.VolumeTypeBind && !v.ReadOnly && !s.copiesPerReplica(v.Source) {
				t.writableBinds = append(t.writableBinds, storage.Source{Kind: storage.Bind, Name: relative})
			}
		}
	}
}

// localPath returns the source of a bind mount relative to the project, unless it is a path on the nodes.
func (t *translator) localPath(source string) (relative string, ok bool) {
	relative, err := filepath.Rel(t.Project.WorkingDir, source)
	return filepath.ToSlash(relative), err == nil && (t.Relative[source] || filepath.IsLocal(relative))
}

// staticFileName matches the names of files that containers rarely write, even without :ro.
var staticFileName = regexp.MustCompile(`(\.(cfg|cnf|conf|crt|env|ini|key|lua|pem|properties|sh|template|toml|vcl|` +
	`ya?ml)|(Caddy|Core)file)$`)

// copiesPerReplica reports whether a bind mount has to be a config, because a volume would put all replicas on one
// node. That applies to configuration files, and to any files if the replicas cannot share a node.
func (s *service) copiesPerReplica(source string) bool {
	if !s.several() {
		return false
	}
	content, err := s.Read(source)
	if err != nil || OnlyPlaceholders(content) {
		return false
	}
	return s.needsSeveralNodes() || onlyStaticFiles(source, content)
}

// onlyStaticFiles reports whether the source of a bind mount has only files that containers rarely write.
func onlyStaticFiles(source string, content catalog.Content) bool {
	return !slices.ContainsFunc(content, func(f catalog.File) bool {
		return !f.Dir && !staticFileName.MatchString(filepath.Join(source, f.Path))
	})
}

// needsSeveralNodes reports whether the replicas are meant to run on different nodes. It must run before the placement,
// the network and the ports are taken.
func (s *service) needsSeveralNodes() bool {
	p := s.config.Deploy.Placement
	fixedHostPort := func(port types.ServicePortConfig) bool {
		return port.Mode == "host" && port.Published != "" && port.Published != "0"
	}
	return p.MaxReplicas > 0 && p.MaxReplicas < uint64(s.replicas) || len(p.Preferences) > 0 ||
		s.config.NetworkMode == "host" || slices.ContainsFunc(s.config.Ports, fixedHostPort) || s.hasSpreadConstraint()
}

// hasSpreadConstraint reports whether x-muster has a constraint that spreads the replicas.
func (s *service) hasSpreadConstraint() bool {
	constraints, _ := s.extra["constraints"].([]any)
	return slices.ContainsFunc(constraints, func(constraint any) bool {
		c, _ := constraint.([]any)
		return len(c) > 1 && (c[1] == "UNIQUE" || c[1] == "GROUP_BY" || c[1] == "MAX_PER")
	})
}

// isWritten reports whether a bind mount overlaps one whose writes have to be kept.
func (t *translator) isWritten(m mount) bool {
	return slices.ContainsFunc(t.writableBinds, func(other storage.Source) bool { return overlap(m.source, other) })
}

// hasInactiveWriter reports whether a service in an inactive profile can write to the source of a bind mount.
func (t *translator) hasInactiveWriter(m mount) bool {
	for _, other := range t.Project.DisabledServices {
		for _, v := range other.Volumes {
			relative, _ := t.localPath(v.Source)
			source := storage.Source{Kind: storage.Bind, Name: relative}
			if v.Type == types.VolumeTypeBind && !v.ReadOnly && overlap(m.source, source) {
				return true
			}
		}
	}
	return false
}

// overlap reports whether the sources of two bind mounts are the same, or one contains the other.
func overlap(a, b storage.Source) bool {
	_, inside := bindBelow(a, b)
	_, around := bindBelow(b, a)
	return a == b || inside || around
}

// whyNotImported returns why local files have to be the given config, and the remedy. It returns "" if they can be a
// volume.
func (s *service) whyNotImported(config string) string {
	items := SplitLabel(s.Deployed[s.ID].Labels[ItemsLabel])
	switch {
	case s.global:
		return "the service is global: add :ro, or use a named volume for data"
	case slices.Contains(items, string(catalog.Config)+":"+config) && !s.Storage.Users[s.ID].Stopped:
		// A new definition would restart the container, and thereby delete its changes.
		return "it was deployed that way: add :ro, or copy any changes out and run `down` and `up` to get a volume"
	}
	return ""
}

// planImport decides whether a new volume gets data from this machine. Only a volume with the scope shared can.
func (t *translator) planImport(v *volume) {
	if v.source.Kind == storage.Bind || !t.isInDocker(v.source) {
		return
	}
	perInstance := v.source.Kind == storage.Anonymous && v.users[0].several()
	if perInstance || v.usedBy(true) || (v.scope != "" && v.scope != storage.Shared) {
		t.fail(v.key, "the %s has data in Docker, which cannot be imported into a separate volume for each instance or "+
			"node; use --separate-volumes to start empty", v.source)
		return
	}
	v.imported = &storage.Import{Pending: true}
}

func (t *translator) isInDocker(source storage.Source) bool {
	return t.InDocker != nil && t.InDocker(source)
}

// hasAnonymousInDocker reports whether a new service has its own volume in Docker at a mount point.
func (s *service) hasAnonymousInDocker(target string) bool {
	source := storage.Source{Kind: storage.Anonymous, Name: s.Name + ":" + target}
	if stored := s.Storage.Find(source); stored != nil {
		return stored.Import != nil
	}
	_, deployed := s.Deployed[s.ID]
	return !deployed && s.isInDocker(source)
}

// adoptBind handles a bind mount that already is a volume. hasFiles and isFile describe its local source.
func (s *service) adoptBind(m mount, stored *storage.Volume, hasFiles, isFile bool) {
	mounted, subpath := s.Storage.VolumeMountedAt(s.ID, m.target)
	switch {
	case stored.Import != nil:
	case mounted == stored && subpath == storage.FileName || mounted == nil && isFile && stored.Service == "":
		stored.Import = &storage.Import{File: true} // the record has been lost
	case hasFiles:
		s.warnAt("volumes", "the local files in %s are not copied, because it already is a volume with its own data: "+
			"rename it to import them into a new volume", m.source.Name)
	}
}
