package composelabel

import (
	"slices"
	"strings"
)

// The keys of the labels that keep a project's services and jobs with their data.
const (
	Volumes   = "muster.compose.volumes"    // comma-separated NAME=SCOPE
	Node      = "muster.compose.node"       // host name of the node that the command has chosen for them
	HostPaths = "muster.compose.host-paths" // comma-separated names of the host paths that pin them to Node
	Follows   = "muster.compose.follows"    // set by the cluster, in place of the command's constraint
)

// The values of the label Follows.
const (
	FollowsNode    = "node"    // the shared volumes are on Node
	FollowsVolumes = "volumes" // the cluster tracks where they are
)

// IsShared reports whether the volume with the given directory name has the scope shared.
func IsShared(labels map[string]string, dir string) bool {
	return slices.Contains(strings.Split(labels[Volumes], ","), dir+"=shared")
}

// IsPerNode is like IsShared for the scope node.
func IsPerNode(labels map[string]string, dir string) bool {
	return slices.Contains(strings.Split(labels[Volumes], ","), dir+"=node")
}

// MovablePin returns the node that the command has chosen, or "" if there is none or if host paths require it.
func MovablePin(labels map[string]string) string {
	if labels[HostPaths] != "" {
		return ""
	}
	return labels[Node]
}

// VolumeNode returns the node to which the labels alone restrict a definition, or "".
func VolumeNode(labels map[string]string) string {
	if labels[Follows] != FollowsNode {
		return ""
	}
	return labels[Node]
}
