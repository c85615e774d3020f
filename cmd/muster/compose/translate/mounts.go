package translate

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// mount is an entry of a service's key volumes. Exactly one of the fields after readOnly is set, or none if the entry
// is an anonymous volume that does not outlive its container.
type mount struct {
	target   string
	readOnly bool

	volume   *volume
	config   string // name of the config with the files of a bind mount
	hostPath string

	source  storage.Source // as written; empty for a host path
	subpath string         // within volume
	noCopy  bool
	anyNode bool // hostPath does not pin the service to a node

	hasSubdirs  bool   // the local directory has no files, but contains directories
	missingPath string // the local source, if it does not exist
}

func (m mount) anonymous() bool { return m.volume == nil && m.config == "" && m.hostPath == "" }

// takeMounts classifies the service's volumes.
func (s *service) takeMounts() {
	for i := range s.config.Volumes {
		v := &s.config.Volumes[i]
		kind, source := take(&v.Type), take(&v.Source)
		m := mount{target: path.Join("/", take(&v.Target)), readOnly: take(&v.ReadOnly)}
		take(&v.Consistency) // only Docker Desktop uses it
		if v.Volume != nil {
			m.noCopy, m.subpath = take(&v.Volume.NoCopy), take(&v.Volume.Subpath)
		}
		if b := v.Bind; b != nil {
			take(&b.SELinux) // muster sets no SELinux labels, so there is nothing to relabel
			take(&b.CreateHostPath)
			takeIf(&b.Recursive, "enabled")
			takeIf(&b.Propagation, types.PropagationRPrivate, types.PropagationPrivate,
				types.PropagationRSlave, types.PropagationSlave) // the node's mounts always reach the container
		}
		switch {
		case reservedTarget(m.target) && hasOwnEquivalent(path.Clean(source), m.target):
			s.warnAt("volumes", "%s is not mounted: the container has its own /proc, /sys and /dev", m.target)
		case reservedTarget(m.target): // the mount would have stored data or hidden a path
			s.failAt("volumes", "nothing can be mounted on /, or in /proc, /sys and /dev: remove the mount at %s, "+
				"or give it another path", m.target)
		case kind == types.VolumeTypeTmpfs:
			s.takeTmpfsMount(m, v.Tmpfs)
		case kind == types.VolumeTypeBind:
			s.addBind(m, source)
		case kind != types.VolumeTypeVolume:
			s.failAt("volumes", "the type %q of %s is not supported", kind, m.target)
		case source == "" && strings.Contains(m.target, ":"):
			s.failAt("volumes", "%q is not a path in the container: a name of one letter is a Windows drive", m.target[1:])
		case source == "":
			s.mounts = append(s.mounts, m)
		default:
			s.addNamedVolume(m, source)
		}
	}
}

func reservedTarget(target string) bool {
	top := strings.Split(target, "/")[1]
	return slices.Contains([]string{"", "proc", "sys", "dev"}, top) && target != "/dev/shm"
}

// hasOwnEquivalent reports whether a container's own path at a reserved target serves the purpose of the node's source.
// Since Linux 5.6, /dev/random does not block once the kernel's generator is seeded.
func hasOwnEquivalent(source, target string) bool {
	return (source == target && target != "/") || (source == "/dev/urandom" && target == "/dev/random")
}

func (s *service) takeTmpfsMount(m mount, t *types.ServiceVolumeTmpfs) {
	var options []string
	if t != nil && t.Size > 0 {
		options = append(options, fmt.Sprintf("size=%d", take(&t.Size)))
	}
	if t != nil && t.Mode > 0 {
		options = append(options, fmt.Sprintf("mode=%o", take(&t.Mode)))
	}
	if m.readOnly {
		options = append(options, "ro")
	}
	s.addTmpfs("volumes", m.target, options)
}

// takeVolumesFrom copies the mounts of other services. Their anonymous volumes become shared volumes.
func (s *service) takeVolumesFrom() {
	for _, spec := range take(&s.config.VolumesFrom) {
		name, mode, _ := strings.Cut(spec, ":")
		other := s.byName[name]
		if other == nil {
			s.failAt("volumes_from", "%q is not a service of this project", spec)
			continue
		}
		for i := range other.mounts {
			if m := &other.mounts[i]; m.anonymous() {
				m.volume = other.anonymousVolume(*m, nil)
			}
			m := other.mounts[i]
			if !slices.ContainsFunc(s.mounts, func(own mount) bool { return own.target == m.target }) {
				m.readOnly = m.readOnly || mode == "ro"
				s.mounts = append(s.mounts, m)
			}
		}
	}
}

// PersistentPath is the sandbox path of the one persistent volume of a service. Each Compose volume is a directory in
// it, so that volumes can be added to an existing service.
const PersistentPath = "volumes"

// addMounts adds the mounts to the definition. The scopes of all volumes must be known.
func (s *service) addMounts() {
	sizes := map[string]float64{} // of the directories in the persistent volume
	for _, m := range s.mounts {
		v := definition.Volume{ContainerPath: m.target, Mode: "RW"}
		if m.readOnly {
			v.Mode = "RO"
		}
		if m.config != "" {
			s.mountItem(catalog.Config, path.Base(m.config), s.bindReference(m.config), v)
			continue
		}
		if v.Initialize = "image"; m.noCopy {
			v.Initialize = "empty"
		}
		switch {
		case m.hostPath != "":
			v.HostPath, v.Initialize = m.hostPath, ""
			s.requireHostPath(m)
		case m.anonymous():
			v.HostPath = anonymousName(m.target)
		case m.volume.stored.Service != "":
			v.HostPath = path.Join(PersistentPath, m.volume.stored.Path, m.subpath)
			sizes[m.volume.stored.Path] = m.volume.size
		case m.volume.stored.IsFile():
			v.GroupVolume = path.Join(m.volume.stored.Path, storage.FileName)
		default:
			v.GroupVolume = path.Join(m.volume.stored.Path, m.subpath)
		}
		if m.volume != nil {
			s.labelVolume(m.volume.stored)
		}
		s.volumeMounts = append(s.volumeMounts, v)
	}
	var size float64
	for _, part := range sizes {
		size += part
	}
	if size == 0 {
		s.warnOfUnusedPinning()
	}
	// A persistent volume can neither shrink nor be removed from a service.
	s.volumeMounts = withPersistentVolume(s.volumeMounts, max(size, s.Deployed[s.ID].VolumeSize))
}

// withPersistentVolume puts a service's one persistent volume before its mounts, unless the size in MiB is 0.
func withPersistentVolume(mounts []definition.Volume, size float64) []definition.Volume {
	if size == 0 {
		return mounts
	}
	volume := definition.Volume{ContainerPath: PersistentPath, Mode: "RW", Persistent: &definition.Persistent{Size: size}}
	return slices.Insert(mounts, 0, volume)
}

func (s *service) labelVolume(v *storage.Volume) {
	if v.Scope != storage.Instance || v.Source().Kind != storage.Anonymous {
		s.addToLabel(VolumesLabel, v.Dir()+"="+string(v.Scope))
	}
	if v.Scope == storage.Shared {
		s.Shared = appendNew(s.Shared, v)
	}
}

func (s *service) persistent() bool {
	return slices.ContainsFunc(s.volumeMounts, func(v definition.Volume) bool { return v.Persistent != nil })
}

func (s *service) writesVolumes() bool {
	return slices.ContainsFunc(s.mounts, func(m mount) bool {
		return !m.readOnly && (m.volume != nil || m.hostPath != "")
	})
}

// UserOf returns the mounts of a deployed service or job. It is the inverse of addMounts.
func UserOf(id string, labels map[string]string, volumes []definition.Volume) storage.User {
	u := storage.User{
		Name: labels[ServiceLabel], Node: labels[NodeLabel],
		Mounts: map[string]storage.Location{}, Scopes: map[string]storage.Scope{},
	}
	for _, entry := range SplitLabel(labels[VolumesLabel]) {
		dir, scope, _ := strings.Cut(entry, "=")
		u.Scopes[dir] = storage.Scope(scope)
	}
	for _, v := range volumes {
		switch dir, persistent := strings.CutPrefix(v.HostPath, PersistentPath+"/"); {
		case persistent:
			u.Mounts[v.ContainerPath] = storage.Location{Service: id, Path: dir}
		case v.GroupVolume != "":
			u.Mounts[v.ContainerPath] = storage.Location{Path: v.GroupVolume}
		case strings.HasPrefix(v.HostPath, storage.AnonymousPrefix):
			u.Temporary = append(u.Temporary, v.ContainerPath)
		case v.Config != "" && v.Mode == "RW":
			u.WritableConfigs = append(u.WritableConfigs, v.ContainerPath)
		}
	}
	return u
}
