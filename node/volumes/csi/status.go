package csi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/isolate/volume/csi/protocol"
)

// Listing is the response of GET /muster/v1/csi.
type Listing struct {
	Volumes []VolumeStatus `json:"volumes"`
	Plugins []Plugin       `json:"plugins"`
}

// VolumeStatus is a volume with its current problem.
type VolumeStatus struct {
	Volume
	Problem string `json:"problem,omitempty"`
}

// List returns all volumes and plugins. It omits mount flags, which may contain credentials.
func (c *Catalog) List() Listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := Listing{Volumes: []VolumeStatus{}, Plugins: append([]Plugin{}, c.plugins()...)}
	for key, v := range c.volumes {
		l := VolumeStatus{v, c.problems[key]}
		l.Capability.MountFlags = nil
		for _, held := range v.Claims {
			if !held.Releasing && !c.cluster.Alive(held.Peer) {
				l.Problem = "it " + c.describe(held)
			}
		}
		out.Volumes = append(out.Volumes, l)
	}
	for key := range c.damaged {
		plugin, id, _ := strings.Cut(key, "/")
		out.Volumes = append(out.Volumes, VolumeStatus{Volume{Plugin: plugin, ID: id}, "its stored record is invalid"})
	}
	slices.SortFunc(out.Volumes, func(a, b VolumeStatus) int {
		return cmp.Or(cmp.Compare(a.DisplayName(), b.DisplayName()), cmp.Compare(a.Plugin, b.Plugin))
	})
	return out
}

// UnavailableReason returns why a new task on an agent could not use a volume now, or "" if it could. The result only
// guides placement; Claim decides.
func (c *Catalog) UnavailableReason(agent string, r protocol.ClaimRequest) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	peer := c.peers[agent]
	p, why := pick(c.pluginsOn(peer), r.Plugin, protocol.Node)
	if why != "" {
		return fmt.Sprintf("the CSI node plugin %s %s", r.Plugin, why)
	}
	v, known := c.resolve(r.Plugin, r.Volume)
	if why := c.unavailableFrom(p, v, r); known && why != "" {
		return fmt.Sprintf("CSI volume %s %s", v.DisplayName(), why)
	}
	if p.Attaches {
		if _, err := c.controllerLocked(v, peer); err != nil {
			return err.Error()
		}
	}
	if p.MaxVolumes > 0 && c.countOthersOn(peer, v) >= p.MaxVolumes {
		return fmt.Sprintf("the CSI plugin %s allows only %d volumes on the node", r.Plugin, p.MaxVolumes)
	}
	return ""
}

func (c *Catalog) unavailableFrom(p Plugin, v Volume, r protocol.ClaimRequest) string {
	if !v.accessibleFrom(p.Topology) {
		return "is accessible only from " + v.DescribeTopology()
	}
	why := v.mismatch(r.Capability)
	if held, blocked := v.obstacle(Claim{Node: p.Node, ReadOnly: r.ReadOnly}); blocked && why == "" {
		if why = c.describe(held); c.problems[v.key()] != "" {
			why += ": " + c.problems[v.key()]
		}
	}
	if why != "" && len(v.Claims) > 0 {
		c.contested[v.key()] = true
	}
	return why
}

// countOthersOn counts the other volumes of v's plugin that are claimed on a member.
func (c *Catalog) countOthersOn(peer string, v Volume) (n int64) {
	for _, other := range c.volumes {
		if other.Plugin == v.Plugin && other.ID != v.ID &&
			slices.ContainsFunc(other.Claims, func(held Claim) bool { return held.Peer == peer }) {
			n++
		}
	}
	return n
}

// DescribeTopology describes the volume's topology.
func (v Volume) DescribeTopology() string {
	var places []string
	for _, segments := range v.Topology {
		var pairs []string
		for _, key := range slices.Sorted(maps.Keys(segments)) {
			pairs = append(pairs, key+"="+segments[key])
		}
		places = append(places, strings.Join(pairs, ","))
	}
	return strings.Join(places, " or ")
}
