package translate

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/compose/storage"
)

const defaultVolumeSize = 1024 // MiB

// GroupVolumeDir is the group volume that holds a project's volumes with the scopes shared and node.
const GroupVolumeDir = storage.GroupDir

// volume is a named or anonymous volume, or a bind mount that stands for one, as the file uses it.
type volume struct {
	source   storage.Source
	stored   *storage.Volume // nil for a new volume, until it is placed
	dir      string          // name for the directory of a new volume
	key      string          // for messages
	external bool
	scope    storage.Scope  // empty unless the file sets it
	size     float64        // MiB
	standby  map[string]any // nil unless the file asks for a standby copy
	backup   any            // nil unless it asks for backups
	users    []*service
	inactive bool            // a service in an inactive profile uses it too
	imported *storage.Import // set if a new volume gets data from this machine
}

// useVolume returns the one volume that has the storage of v, or for a new volume its source.
func (t *translator) useVolume(v volume) *volume {
	for _, known := range t.volumes {
		if known.stored == v.stored && (v.stored != nil || known.source == v.source) {
			return known
		}
	}
	v.size = defaultVolumeSize
	t.volumes = append(t.volumes, &v)
	return &v
}

func (s *service) addNamedVolume(m mount, name string) {
	config, key := s.Project.Volumes[name], "volumes."+name
	switch options := config.DriverOpts; {
	case config.Driver != "" && config.Driver != "local":
		s.fail(key+".driver", "%q is not supported: use local, or a CSI volume in x-muster", config.Driver)
	case options["type"] == "tmpfs":
		flags := strings.FieldsFunc(options["o"], func(c rune) bool { return c == ',' })
		if !slices.Contains(flags, "exec") && !slices.Contains(flags, "noexec") {
			flags = append(flags, "exec") // Docker's volume driver has no default options, unlike a tmpfs mount
		}
		s.addTmpfs("volumes", m.target, flags)
	case strings.Contains(options["o"], "bind") && options["device"] != "":
		source := options["device"]
		if !filepath.IsAbs(source) {
			source = filepath.Join(s.Project.WorkingDir, source)
		}
		extra := s.takeExtension(key, config.Extensions) // empty after the volume's first use
		if len(extra) == 1 && extra["scope"] == string(storage.PerNode) {
			s.anyNodeBinds = append(s.anyNodeBinds, name)
		} else if len(extra) > 0 {
			s.fail(key+"."+extensionKey, "a bind mount supports only `scope: node`")
		}
		m.anyNode = slices.Contains(s.anyNodeBinds, name)
		s.addBind(m, source)
	case len(options) > 0:
		s.fail(key+".driver_opts", "only bind mounts and tmpfs are supported: mount the file system at /mnt/%s on "+
			"every node, and define the volume as "+
			"`{driver_opts: {type: none, o: bind, device: /mnt/%[1]s}, x-muster: {scope: node}}`", name)
	default:
		q := NamedQuery(s.Project.Name, config)
		if strings.ContainsAny(q.Dir, "/,=") || strings.Trim(q.Dir, ".") == "" {
			s.fail(key+".name", "%q is not a valid volume name", config.Name)
		}
		m.source = q.Source
		q.Mounted, _ = s.Storage.VolumeMountedAt(s.ID, m.target)
		m.volume = s.useVolume(volume{source: m.source, stored: s.Storage.Claim(q), dir: q.Dir, key: key})
		s.configureVolume(m.volume, name, config)
		s.mounts = append(s.mounts, m)
	}
}

// NamedQuery returns the query for an entry of the top-level key volumes.
func NamedQuery(project string, config types.VolumeConfig) storage.Query {
	dir, prefixed := strings.CutPrefix(config.Name, project+"_")
	return storage.Query{
		Kind: storage.Named, Name: config.Name, Dir: dir,
		Foreign: !prefixed || bool(config.External),
	}
}

func (t *translator) configureVolume(v *volume, name string, config types.VolumeConfig) {
	v.external = v.external || bool(config.External)
	if v.external && v.stored == nil && !t.isInDocker(v.source) {
		t.out.MissingExternal = appendNew(t.out.MissingExternal, v.source.Name)
	}
	for _, other := range t.Project.DisabledServices {
		v.inactive = v.inactive || slices.ContainsFunc(other.Volumes, func(m types.ServiceVolumeConfig) bool {
			return m.Type == types.VolumeTypeVolume && m.Source == name
		})
	}
	extra := t.takeExtension(v.key, config.Extensions)
	for _, field := range sortedKeys(extra) {
		key, text := v.key+"."+extensionKey+"."+field, fmt.Sprint(extra[field])
		switch field {
		case "scope":
			v.scope = storage.Scope(text)
			if !slices.Contains([]storage.Scope{storage.Instance, storage.Shared, storage.PerNode}, v.scope) {
				t.fail(key, "got %q, expected instance, shared or node", text)
			}
		case "size":
			if strings.Trim(text, "0123456789") == "" {
				text += "m" // a plain number is in MiB, as in service definitions
			}
			var size types.UnitBytes
			if err := size.DecodeMapstructure(text); err != nil || size <= 0 {
				t.fail(key, "got %q, expected a size such as 10g", fmt.Sprint(extra[field]))
			}
			v.size = mebibytes(size)
		case "standby":
			v.standby = t.parseStandby(key, extra[field])
		case "backup":
			v.backup = extra[field]
		default:
			t.fail(key, "unknown field; expected size, scope, standby or backup")
		}
	}
}

// planVolumes classifies the mounts of all services, and finds or creates the storage of each volume.
func (t *translator) planVolumes() {
	t.collectWritableBinds()
	for _, s := range t.services {
		s.takeMounts()
		s.takeVolumesFrom()
		s.addImageVolumes()
		s.resolveAnonymous()
	}
	t.nestBinds()
	written := map[*volume]bool{}
	for _, s := range t.services {
		for _, m := range s.mounts {
			written[m.volume] = written[m.volume] || !m.readOnly
		}
	}
	for _, s := range t.services {
		s.mounts = slices.DeleteFunc(slices.Clone(s.mounts), func(m mount) bool { // addEmptyBind reads s.mounts
			useless := m.volume != nil && m.source.Kind == storage.Bind && !written[m.volume] &&
				m.volume.stored == nil && m.volume.imported == nil && len(t.innerBinds(m.volume)) == 0
			if useless {
				s.addEmptyBind(m)
				t.out.NewVolumes = append(t.out.NewVolumes, &storage.Volume{
					Path: m.volume.dir, Sources: []storage.Source{m.source},
					LocalPath: filepath.Join(t.Project.WorkingDir, m.source.Name),
				})
			} else if m.volume != nil {
				m.volume.users = appendNew(m.volume.users, s)
			}
			return useless
		})
	}
	t.absorbBinds()
	for _, v := range t.volumes {
		if len(v.users) > 0 {
			t.place(v)
		}
	}
	for _, s := range t.services {
		s.checkMountPoints()
	}
	t.addProtection()
}

// groupColocated finds the sets of units that are connected by shared volumes and host paths.
func (t *translator) groupColocated() {
	sharing := slices.Concat(t.hostPathUsers(), t.hostGatewayUsers(), t.resolveSharedNetworks())
	for _, v := range t.volumes {
		if len(v.users) > 0 && v.stored.Scope == storage.Shared {
			sharing = append(sharing, v.users)
		}
	}
	var sets [][]*Unit
	for _, users := range sharing {
		var joined []*Unit
		for _, s := range users {
			joined = append(joined, s.Unit)
		}
		sets = slices.DeleteFunc(sets, func(set []*Unit) bool {
			overlaps := slices.ContainsFunc(users, func(s *service) bool { return slices.Contains(set, s.Unit) })
			for i := 0; overlaps && i < len(set); i++ {
				joined = appendNew(joined, set[i])
			}
			return overlaps
		})
		sets = append(sets, joined)
	}
	t.out.Colocated = sets
}
