package apitypes

import (
	"net/url"
	"path"
	"strconv"
	"time"
)

// Routes for the volumes and the trash of a node. The query parameter "node" selects the node.
const (
	VolumesPath = "/muster/v1/volumes"
	TrashPath   = "/muster/v1/trash"
)

// Kinds of volumes.
const (
	ServiceVolume   = "service"
	GroupVolume     = "group"
	ClaimVolume     = "kubernetes"
	FrameworkVolume = "framework" // of any other framework, or of an operator
)

// NodeVolumes is the response of GET /muster/v1/volumes.
type NodeVolumes struct {
	Node    string       `json:"node"`
	Host    string       `json:"hostname"`
	Volumes []Volume     `json:"volumes"`
	Trash   []TrashEntry `json:"trash"`
	// Problems explains why the lists may be incomplete.
	Problems []string `json:"problems,omitempty"`
	// Imports is true with directories=true. Without it, the Compose command of 0.7.0 imports no local files.
	Imports bool `json:"imports,omitempty"`
}

// Volume is a persistent volume or a group volume on a node.
type Volume struct {
	Kind       string `json:"kind"`
	ID         string `json:"id"`             // the persistence ID, or a group volume's name
	Owner      string `json:"owner"`          // the service, the group, or else the resource role
	Role       string `json:"role,omitempty"` // of a persistent volume
	Instance   string `json:"instance_id,omitempty"`
	Agent      string `json:"agent_id,omitempty"`
	Lineage    string `json:"lineage"`
	Generation uint64 `json:"generation"`
	InUse      bool   `json:"in_use,omitempty"`
	WholeDisk  bool   `json:"whole_disk,omitempty"`
	Problem    string `json:"problem,omitempty"` // why the volume is unavailable
	// Placeholder marks a group volume without files that exists only because readers have mounted it on the node.
	Placeholder bool `json:"placeholder,omitempty"`
	// Directories are the top-level directories of a service's volume. They are listed only with directories=true.
	Directories []string `json:"directories,omitempty"`
}

// DeleteQuery returns the query for DELETE /muster/v1/volumes that deletes a directory in the volume. For a group
// volume, the directory "" stands for the whole volume.
func (v Volume) DeleteQuery(node, directory string) url.Values {
	q := url.Values{"node": {node}, "lineage": {v.Lineage}, "generation": {strconv.FormatUint(v.Generation, 10)}}
	if v.Kind == GroupVolume {
		q["group"], q["path"] = []string{v.Owner}, []string{path.Join(v.ID, directory)}
	} else {
		q["role"], q["id"], q["path"] = []string{v.Role}, []string{v.ID}, []string{directory}
	}
	return q
}

// TrashEntry is a deleted volume, or a deleted directory of a volume.
type TrashEntry struct {
	Volume
	Entry     string    `json:"entry,omitempty"` // the entry's ID; absent if the data has been erased
	Directory string    `json:"directory,omitempty"`
	Index     *int      `json:"index,omitempty"` // of the instance that had the volume
	Deleted   time.Time `json:"deleted,omitzero"`
	Remaining float64   `json:"remaining_seconds,omitempty"`
	// Incomplete means that the entry is a standby copy without a complete pass, which cannot be undeleted.
	Incomplete bool `json:"incomplete,omitempty"`
}
