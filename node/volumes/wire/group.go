package wire

import (
	"net/url"
	"path"
	"strings"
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
