package storage

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// User is a deployed service or job.
type User struct {
	Name      string              // in the Compose file
	Mounts    map[string]Location // by mount point
	Temporary []string            // mount points of the anonymous volumes that are in the sandbox
	Scopes    map[string]Scope    // from its label, by directory name
	Node      string              // to which it is pinned

	WritableConfigs []string // mount points of the configs of which each container has a writable copy

	Stopped bool // by `down`
	Several bool // it may have more than one instance
	Global  bool
}

// Uses reports whether the deployed definition mounts a volume.
func (u User) Uses(v *Volume) bool {
	for _, l := range u.Mounts {
		if l.root() == v.Location {
			return true
		}
	}
	return false
}

// Disk is the persistent volume of one instance, or the group volumes of the project on one node.
type Disk struct {
	Service string // empty for group volumes
	ID      string // of the persistent volume
	Node    string
	Paths   []string // of the volumes on it
	Err     error    // why Paths is unknown

	Confined bool // the node may have invented Paths
}

// Cluster describes the part of a project that exists in the cluster.
type Cluster struct {
	Project  string
	Users    map[string]User // by ID
	Siblings map[string]User // of other projects with the same group, by ID
	Disks    []Disk
	Tracked  map[string]string // the host names of the group volumes that the cluster tracks, by path
}

// State is a record that has been reconciled with the cluster. The zero value describes a new project.
type State struct {
	Record
	Cluster
}

// Reconcile adds the volumes that the record lacks, and removes those whose service has been deleted. The record is
// incomplete if it was missing or unavailable, or if it was restored from a snapshot.
func Reconcile(r Record, c Cluster) *State {
	s := &State{r, c}
	s.setAsideSiblings()
	deleted := func(l Location) bool {
		_, exists := c.Users[l.Service]
		_, sibling := c.Siblings[l.Service]
		return l.Service != "" && !exists && !sibling
	}
	s.Volumes = slices.DeleteFunc(s.Volumes, func(v *Volume) bool { return deleted(v.Location) })
	s.Vacated = slices.DeleteFunc(s.Vacated, deleted)
	s.Moves = slices.DeleteFunc(s.Moves, func(m Move) bool { return deleted(m.From) })
	for _, stopped := range []bool{false, true} { // the definitions of running services are newer
		for _, id := range slices.Sorted(maps.Keys(c.Users)) {
			if u := c.Users[id]; u.Stopped == stopped {
				s.adoptMounts(u)
			}
		}
	}
	for _, d := range c.Disks {
		for _, p := range d.Paths {
			if l := (Location{d.Service, p}); !s.ofSibling(l) {
				s.adopt(&Volume{Location: l})
			}
		}
	}
	s.followMoves()
	for _, v := range s.Volumes {
		if host := c.Tracked[v.Path]; host != "" && v.Scope == Shared {
			v.Node = host
		} else if v.Scope == Shared && len(s.Moves) == 0 && s.absent(v) {
			s.findElsewhere(v)
		}
		s.reconcileImport(v)
	}
	return s
}

// findElsewhere searches for a shared volume that its recorded node does not have. A restore may have put it on
// another node. A backup from before its move returns it to a persistent volume.
func (s *State) findElsewhere(v *Volume) {
	if nodes := s.NodesWith(v.Location); len(nodes) == 1 {
		s.locate(v, nodes[0])
		return
	}
	at := slices.IndexFunc(s.Vacated, func(l Location) bool {
		return v.named(l.Path) && s.Users[l.Service].Uses(v) && len(s.NodesWith(l)) > 0
	})
	if at >= 0 {
		v.Location, v.Scope, v.Node = s.Vacated[at], Instance, ""
		s.Vacated = slices.Delete(s.Vacated, at, at+1)
	}
}

// locate records the node that reports the only copy of a group volume. A confined node could claim the volume to
// attract its services, so it becomes only the Claimant.
func (s *State) locate(v *Volume, node string) {
	if node != v.Node && s.IsConfined(node) {
		v.Claimant = node
	} else {
		v.Node = node
	}
}

// IsConfined reports whether a node that has listed its volumes is a worker of a secured cluster.
func (s *State) IsConfined(node string) bool {
	return slices.ContainsFunc(s.Disks, func(d Disk) bool { return d.Node == node && d.Confined })
}

// NodesWith returns the nodes that have listed a volume's directory.
func (s *State) NodesWith(l Location) (nodes []string) {
	for _, d := range s.DisksOf(l.Service) {
		if slices.Contains(d.Paths, l.Path) {
			nodes = append(nodes, d.Node)
		}
	}
	return nodes
}

// followMoves detects the volumes that have moved to a group volume since the record was written.
func (s *State) followMoves() {
	for _, v := range slices.Clone(s.Volumes) {
		moved := s.first(func(other *Volume) bool {
			return other.adopted && other.Service == "" && !other.External && other.named(v.Dir())
		})
		if v.Service != "" && moved != nil && s.absent(v) {
			moved.Sources, moved.External, moved.LocalPath = v.Sources, v.External, v.LocalPath
			s.Vacated = append(s.Vacated, v.Location)
			s.Remove(v)
		}
	}
}

func (s *State) adoptMounts(u User) {
	for _, target := range slices.Sorted(maps.Keys(u.Mounts)) {
		v := &Volume{Location: u.Mounts[target].root()}
		if v.Scope = u.Scopes[v.Dir()]; v.Scope == Shared {
			v.Node = u.Node
		}
		fromExtension := v.Service == "" && v.Scope == ""
		if !fromExtension && !(u.Stopped && s.absent(v)) {
			s.adopt(v)
		}
	}
}

func (s *State) adopt(v *Volume) {
	if s.taken(v.Location) {
		return
	}
	if v.Service != "" {
		v.Scope = Instance
	}
	v.Project, v.adopted, v.External = s.Project, true, v.Service == "" && path.Dir(v.Path) != GroupDir
	s.Volumes = append(s.Volumes, v)
}

func (s *State) taken(l Location) bool {
	return slices.Contains(s.Vacated, l) || slices.ContainsFunc(s.Volumes, func(v *Volume) bool {
		return v.Location == l
	})
}

// DisksOf returns the persistent volumes of a service, or for "" the nodes' group volumes.
func (s *State) DisksOf(service string) []Disk {
	return slices.DeleteFunc(slices.Clone(s.Disks), func(d Disk) bool { return d.Service != service })
}

// Copies returns the disks that have a volume, and those that may have it but could not be listed.
func (s *State) Copies(v *Volume) []Disk {
	return slices.DeleteFunc(s.DisksOf(v.Service), func(d Disk) bool {
		return v.Node != "" && d.Node != v.Node || d.Err == nil && !slices.Contains(d.Paths, v.Path)
	})
}

// absent reports whether the nodes have confirmed that a volume does not exist.
func (s *State) absent(v *Volume) bool {
	listed := slices.ContainsFunc(s.DisksOf(v.Service), func(d Disk) bool { return v.Node == "" || d.Node == v.Node })
	return listed && len(s.Copies(v)) == 0
}

// VolumeMountedAt returns the volume behind a mount point of a deployed service or job, or nil.
func (s *State) VolumeMountedAt(id, target string) (v *Volume, subpath string) {
	l, ok := s.Users[id].Mounts[target]
	if !ok {
		return nil, ""
	}
	for _, m := range s.Moves {
		if subpath, ok := l.RelativeTo(m.From); ok {
			l = m.To.Join(subpath)
		}
	}
	for _, v := range s.Volumes {
		if subpath, ok := l.RelativeTo(v.Location); ok {
			return v, subpath
		}
	}
	return nil, ""
}

// Query describes a reference to a volume in a Compose file.
type Query struct {
	Source
	Dir     string  // the name that a new volume's directory would get
	Service string  // if set, only this service's directories match Dir
	Mounted *Volume // is behind the mount point now; may be nil
	Foreign bool    // the name does not belong to the project, so external volumes match Dir too
}

// Claim returns the volume of a source, or nil. A volume whose source is not known yet is matched by the name of its
// directory, and belongs to that source from then on.
func (s *State) Claim(q Query) *Volume {
	if v := s.Find(q.Source); v != nil {
		return v
	}

	// A directory that is already mounted stays in use with any suffix. Otherwise its service would lose its data.
	v := q.Mounted
	if v == nil || !strings.HasPrefix(v.Dir()+"~", q.Dir+"~") || (len(v.Sources) > 0 && !v.adopted) {
		v = s.first(func(v *Volume) bool {
			return len(v.Sources) == 0 && v.named(q.Dir) &&
				(q.Foreign || !v.External) && (q.Service == "" || v.Service == q.Service)
		})
	}
	if v != nil {
		v.Sources = append(v.Sources, q.Source)
	}
	return v
}

// Find returns the volume that is recorded for a source, or nil.
func (s *State) Find(source Source) *Volume {
	return s.first(func(v *Volume) bool { return slices.Contains(v.Sources, source) })
}

func (s *State) first(matches func(*Volume) bool) *Volume {
	if at := slices.IndexFunc(s.Volumes, matches); at >= 0 {
		return s.Volumes[at]
	}
	return nil
}

// Create adds a volume. It gets the preferred location unless that is, or was, the location of another volume.
func (s *State) Create(source Source, scope Scope, preferred Location) *Volume {
	v := &Volume{Location: s.free(preferred), Project: s.Project, Sources: []Source{source}, Scope: scope}
	s.Volumes = append(s.Volumes, v)
	return v
}

func (s *State) free(preferred Location) Location {
	l := preferred
	for n := 2; s.taken(l) || s.ofSibling(l); n++ {
		l.Path = fmt.Sprintf("%s~%d", preferred.Path, n)
	}
	return l
}

// Remove removes a volume from the record.
func (s *State) Remove(v *Volume) {
	s.Volumes = slices.DeleteFunc(s.Volumes, func(other *Volume) bool { return other == v })
}
