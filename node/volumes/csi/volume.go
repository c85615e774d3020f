package csi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/isolate/volume/csi/protocol"
)

// Volume is a CSI volume that is registered or in use. The JSON form is both the API and the storage format.
type Volume struct {
	Plugin string `json:"plugin"`
	ID     string `json:"id"`             // assigned by the plugin
	Name   string `json:"name,omitempty"` // empty for a volume that tasks use by its ID without registration

	Capability protocol.Capability `json:"capability"`
	Size       int64               `json:"size,omitempty"` // bytes; 0 if unknown
	Context    map[string]string   `json:"context,omitempty"`
	Topology   []map[string]string `json:"topology,omitempty"` // where the volume can be used; empty means everywhere

	// Secrets names the secrets for controller calls, by the key that the plugin expects.
	Secrets map[string]string `json:"secrets,omitempty"`

	// Deregistered means that the volume lost its name but kept its data, so creating it again does not empty it.
	Deregistered bool `json:"deregistered,omitempty"`

	Deleting bool    `json:"deleting,omitempty"`
	Claims   []Claim `json:"claims,omitempty"`
}

// Node identifies a member and its agent.
type Node struct {
	Peer  string `json:"peer"`
	Name  string `json:"node"`
	Agent string `json:"agent"`
}

// Claim is a container's right to use a volume. It is stored before the volume is attached, and deleted after the
// volume has been detached.
type Claim struct {
	Node
	Container string    `json:"container"`
	Task      string    `json:"task,omitempty"`
	ReadOnly  bool      `json:"readOnly,omitempty"`
	Since     time.Time `json:"since"`
	// AttachedTo is the plugin's ID of the node, if ControllerPublishVolume may have been called.
	AttachedTo string `json:"attachedTo,omitempty"`
	// Releasing means that the container no longer uses the volume, which only remains to be detached.
	Releasing bool `json:"releasing,omitempty"`
	// Recovered means that the claim is from a recovered state. A later container on its node may use the attachment,
	// so the claim is released only when another task needs the volume.
	Recovered bool `json:"recovered,omitempty"`
}

func (c Claim) belongsTo(peer, container string) bool {
	return c.Peer == peer && c.Container == container
}

func (v Volume) key() string { return v.Plugin + "/" + v.ID }

// DisplayName returns the volume's name, or its ID if it is not registered.
func (v Volume) DisplayName() string { return cmp.Or(v.Name, v.ID) }

// excludes reports whether an existing claim rules out another user of the volume.
func (v Volume) excludes(held Claim, readOnly bool) bool {
	mode := v.Capability.AccessMode
	return mode.Exclusive() || mode == protocol.MultiNodeSingleWriter && !held.ReadOnly && !readOnly
}

// obstacle returns the claim that must be released before a new one can be granted. A detach from the same node must
// also finish first, because it would otherwise undo the new attach.
func (v Volume) obstacle(want Claim) (Claim, bool) {
	for _, held := range v.Claims {
		own := held.belongsTo(want.Peer, want.Container)
		if held.Releasing && held.Peer == want.Peer || !own && v.excludes(held, want.ReadOnly) {
			return held, true
		}
	}
	return Claim{}, false
}

// mismatch explains why a volume cannot be used with a capability, or returns "" if it can.
func (v Volume) mismatch(c protocol.Capability) string {
	switch has := v.Capability; {
	case v.Deleting:
		return "is being deleted"
	case c.AccessMode != has.AccessMode:
		return fmt.Sprintf("has the access mode %s, not %s", has.AccessMode, c.AccessMode)
	case c.Block && !has.Block:
		return "has the access type mount, not block"
	case !c.Block && has.Block:
		return "has the access type block, not mount"
	}
	return ""
}

// accessibleFrom reports whether a node with the given topology can use the volume.
func (v Volume) accessibleFrom(node map[string]string) bool {
	return len(v.Topology) == 0 || slices.ContainsFunc(v.Topology, func(segments map[string]string) bool {
		for key, value := range segments {
			if node[key] != value {
				return false
			}
		}
		return true
	})
}

// grant combines a request with the volume's registration. A request can choose the file system options, but cannot
// change the registered context, which may say where the registered secrets are sent.
func (v Volume) grant(r protocol.ClaimRequest) protocol.Grant {
	g := protocol.Grant{ID: v.ID, Capability: r.Capability, Context: map[string]string{}}
	if v.Name != "" {
		g.Capability.FSType = cmp.Or(g.Capability.FSType, v.Capability.FSType)
		if len(g.Capability.MountFlags) == 0 {
			g.Capability.MountFlags = v.Capability.MountFlags
		}
	}
	maps.Copy(g.Context, r.Context)
	maps.Copy(g.Context, v.Context)
	return g
}
