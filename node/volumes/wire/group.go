package wire

import (
	"net/url"
	"path"
	"strings"
	"time"
)

// GroupVolume names a group volume and the history that it must have. A volume that does not exist has no lineage, and
// the generation 0.
type GroupVolume struct {
	Group      string `json:"group"`
	Name       string `json:"name"`
	Lineage    string `json:"lineage,omitempty"`
	Generation uint64 `json:"generation,omitempty"`
}

// BackupID returns the ID under which the volume's backups are stored, such as /shop/@uploads. It takes the place of a
// service ID. It lies in the volume's group, and no service or other volume can have it.
func (v GroupVolume) BackupID() string {
	return path.Join(v.Group, "@"+strings.ReplaceAll(url.QueryEscape(v.Name), "%2F", "@"))
}

// Arrange puts one copy of a group volume in its place. The copy is a Volume without a role, to which all other
// operations apply too. The result has the copy's Generation. If that is higher than the request's, nothing has
// changed.
const Arrange = "arrange"

// Arrangement is the place of a copy of a group volume.
type Arrangement struct {
	Action string `json:"action"`
	Used   bool   `json:"used,omitempty"` // for Adopt: the volume must already exist

	// Installed is set in every ListShelved, because a node of 0.7.0 otherwise omits its installed copies.
	Installed bool `json:"installed,omitempty"`
	// Streamed makes ListShelved send all copies as JSON in data frames, because a result has room for only some. A node
	// of 0.7.0 ignores it.
	Streamed bool `json:"streamed,omitempty"`
}

// Actions of an Arrangement.
const (
	Adopt   = "adopt"   // the directory that tasks mount becomes this copy
	Install = "install" // tasks mount this copy; the error is Outdated if they mount a newer one
	Create  = "create"  // the copy exists, and no task can mount it
	Shelve  = "shelve"  // no task can mount the copy
	Discard = "discard" // the copy is in the trash

	ListShelved = "list" // names no copy, and changes nothing
)

// ShelvedCopy is a copy of a group volume that no task can mount, unless it is Installed.
type ShelvedCopy struct {
	ID         string    `json:"id"` // ends with "#" for a directory with data that has not been adopted
	Generation uint64    `json:"generation,omitempty"`
	Time       time.Time `json:"time,omitzero"` // of its last pass; zero if it has had none, or if a task has used it
	Lineage    string    `json:"lineage,omitempty"`
	Installed  bool      `json:"installed,omitempty"`
	InUse      bool      `json:"inUse,omitempty"` // a task has it
}
