package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Scope determines where a volume is stored, and which containers see the same data.
type Scope string

// The scopes of volumes.
const (
	Instance Scope = "instance" // in the persistent volume of each instance
	Shared   Scope = "shared"   // in a group volume on the one node that runs all of the volume's users
	PerNode  Scope = "node"     // in a group volume on each node, as in Swarm
)

// GroupDir is the directory among a group's volumes in which a project creates those that are not external.
const GroupDir = "compose"

// Prefixes of the directory names of bind mounts and anonymous volumes.
const (
	BindPrefix      = "bind."
	AnonymousPrefix = "anonymous."
)

// Location is a directory in a service's persistent volume, or among the group volumes of the project.
type Location struct {
	Service string `json:"service,omitempty"` // ID; empty for a group volume
	Path    string `json:"path"`
}

// Join returns a location below l.
func (l Location) Join(subpath string) Location {
	return Location{l.Service, path.Join(l.Path, subpath)}
}

// RelativeTo returns the path of l relative to outer, which is empty if they are equal.
func (l Location) RelativeTo(outer Location) (subpath string, ok bool) {
	rest, ok := strings.CutPrefix(l.Path+"/", outer.Path+"/")
	return strings.TrimSuffix(rest, "/"), ok && l.Service == outer.Service
}

// root returns the directory of the volume that contains l.
func (l Location) root() Location {
	first, rest, _ := strings.Cut(l.Path, "/")
	if l.Service == "" && first == GroupDir {
		second, _, _ := strings.Cut(rest, "/")
		return Location{Path: path.Join(first, second)}
	}
	return Location{l.Service, first}
}

func (l Location) String() string {
	if l.Service == "" {
		return "the group volume " + l.Path
	}
	return "the directory " + l.Path + " in the persistent volume of " + l.Service
}

// Kind is the way in which a Compose file refers to a volume.
type Kind string

// The kinds of sources.
const (
	Named     Kind = "volume"           // by its name in Docker, such as shop_data
	Bind      Kind = "bind mount"       // by a path relative to the project, such as data/db
	Anonymous Kind = "anonymous volume" // by a service and a mount point, such as db:/data

	Persistent Kind = "persistent volume" // in x-muster, by a service and a sandbox path; never recorded
)

// Source identifies a volume as Docker does.
type Source struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
}

func (s Source) String() string { return string(s.Kind) + " " + s.Name }

// Volume is the storage behind a source.
type Volume struct {
	Location
	Project string `json:"project,omitempty"` // see siblings.go
	// Sources is empty for a volume that was found in the cluster, until a file refers to it. It has two elements if the
	// deployed definitions mount that directory under two names.
	Sources   []Source `json:"sources,omitempty"`
	Scope     Scope    `json:"scope,omitempty"`     // empty if unknown
	Node      string   `json:"node,omitempty"`      // host name, for the scope shared
	External  bool     `json:"external,omitempty"`  // according to the last file that used it
	LocalPath string   `json:"localPath,omitempty"` // absolute source of a bind mount, on the client's machine
	Import    *Import  `json:"import,omitempty"`

	// Claimant is the host name of a confined node that reports the only copy, although it is not Node.
	Claimant string `json:"-"`

	adopted bool // it was not in the stored record
}

// Dir returns the name of the volume's directory.
func (v *Volume) Dir() string { return path.Base(v.Path) }

// uniqueSuffix matches what State.free may append to a name. The ID of a copy has eight characters, and does not match.
var uniqueSuffix = regexp.MustCompile(`^(~[0-9]{1,7})*$`)

// named reports whether the directory has a name, apart from a suffix that makes it unique.
func (v *Volume) named(dir string) bool {
	suffix, found := strings.CutPrefix(v.Dir(), dir)
	return found && uniqueSuffix.MatchString(suffix)
}

// Source returns the volume's first source, or else one that is derived from the name of its directory.
func (v *Volume) Source() Source {
	if len(v.Sources) > 0 {
		return v.Sources[0]
	}
	if name, ok := strings.CutPrefix(v.Dir(), BindPrefix); ok {
		return Source{Bind, name}
	}
	if name, ok := strings.CutPrefix(v.Dir(), AnonymousPrefix); ok {
		return Source{Anonymous, name}
	}
	return Source{Named, v.Dir()}
}

// Move relocates a volume's directory on its node. It can be repeated.
type Move struct {
	Source Source   `json:"source"`
	From   Location `json:"from"`
	To     Location `json:"to"`
	Node   string   `json:"node"`
	Disk   string   `json:"disk,omitempty"` // Disk.ID of From
}

// Record is the stored list of a project's volumes.
type Record struct {
	Format  int       `json:"format"`
	Volumes []*Volume `json:"volumes,omitempty"`
	// Moves may not have been made yet. Volumes already has the new locations.
	Moves []Move `json:"moves,omitempty"`
	// Vacated lists the origins of moves. Each holds a file, so that an outdated definition cannot start there empty.
	Vacated []Location `json:"vacated,omitempty"`
	// Foreign holds the volumes of other projects after Reconcile. They are stored as part of Volumes.
	Foreign []*Volume `json:"-"`
}

const format = 1

// Empty reports whether the record has nothing to store.
func (r Record) Empty() bool { return len(r.Volumes)+len(r.Foreign)+len(r.Moves)+len(r.Vacated) == 0 }

// Encode returns the stored form of the record.
func (r Record) Encode() ([]byte, error) {
	r.Format, r.Volumes = format, slices.Concat(r.Volumes, r.Foreign)
	slices.SortStableFunc(r.Volumes, func(a, b *Volume) int { return strings.Compare(a.Project, b.Project) })
	return json.MarshalIndent(r, "", "  ")
}

// Decode parses the result of Encode. Nil is the empty record.
func Decode(text []byte) (r Record, err error) {
	if text == nil {
		return r, nil
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, err
	}
	if r.Format != format {
		return r, fmt.Errorf("format: got %d, expected %d: use the release of muster that wrote it", r.Format, format)
	}
	if slices.Contains(r.Volumes, nil) {
		return r, errors.New("volumes: got null, expected a volume")
	}
	for _, v := range r.Volumes {
		if !fs.ValidPath(v.Path) || v.Path == "." || v.root() != v.Location {
			return r, fmt.Errorf("path: got %q, expected the directory of a volume", v.Path)
		}
	}
	return r, nil
}
