package browse

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"muster/node/api/listing"
	"muster/node/api/nodetable"
)

// ZoneSite is the prefix of the site IDs of nodes outside the cluster network. Those nodes are grouped by zone.
const ZoneSite = "zone:"

// maxProbes is how many of a site's nodes the web UI queries for their links.
const maxProbes = 2

// siteRow is one row of the web UI's list of sites.
type siteRow struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	State     string   `json:"state"` // up, degraded or down
	Nodes     int      `json:"nodes"`
	Down      int      `json:"down"`                // unresponsive nodes
	Unhealthy int      `json:"unhealthy,omitempty"` // responsive nodes with a failing service
	Voters    int      `json:"voters"`
	Leader    bool     `json:"leader,omitempty"`
	Ingress   bool     `json:"ingress,omitempty"`
	NAT       bool     `json:"nat,omitempty"`
	Public    string   `json:"public_address,omitempty"`
	Probes    []string `json:"probes"` // peer IDs of responsive nodes, voters first

	firstNode, zone string // zone is "" unless all nodes have the same one
}

// detectedSite matches the IDs of sites that have no configured name.
var detectedSite = regexp.MustCompile(`^lan-[0-9a-f]{12}$`)

// sites returns the sites by ID.
func (c *cluster) sites() map[string]*siteRow {
	all := map[string]*siteRow{}
	for _, m := range c.members {
		if all[m.Site] == nil {
			all[m.Site] = &siteRow{ID: m.Site, Probes: []string{}, firstNode: m.Name, zone: m.Zone}
		}
		all[m.Site].add(m)
	}
	sitesInZone := map[string]int{}
	for _, s := range all {
		sitesInZone[s.zone]++
	}
	for _, s := range all {
		switch zone, outside := strings.CutPrefix(s.ID, ZoneSite); {
		case outside && zone != "":
			s.Name = s.zone
		case !outside && s.ID != "" && !detectedSite.MatchString(s.ID):
			s.Name = s.ID
		case s.zone != "" && sitesInZone[s.zone] == 1:
			s.Name = s.zone
		case s.Nodes > 1:
			s.Name = fmt.Sprintf("%s +%d", s.firstNode, s.Nodes-1)
		default:
			s.Name = s.firstNode
		}
	}
	return all
}

func (s *siteRow) add(m Member) {
	votes := m.Role == "leader" || m.Role == "voter"
	if s.Nodes++; votes {
		s.Voters++
	}
	if s.zone != m.Zone {
		s.zone = ""
	}
	s.Leader, s.Ingress, s.NAT = s.Leader || m.Role == "leader", s.Ingress || m.Ingress, s.NAT || m.NAT
	s.Public = cmp.Or(s.Public, m.PublicAddress)
	switch {
	case !m.Alive:
		s.Down++
	case votes:
		s.Probes = slices.Insert(s.Probes, 0, m.Peer)[:min(len(s.Probes)+1, maxProbes)]
	case len(s.Probes) < maxProbes:
		s.Probes = append(s.Probes, m.Peer)
	}
	switch s.Down {
	case 0:
		s.State = up
	case s.Nodes:
		s.State = "down"
	default:
		s.State = "degraded"
	}
}

// rank sorts the sites that a map should show first: the leader's, those with problems, and then the largest.
func (s *siteRow) rank() float64 {
	for class, is := range []bool{s.Leader, s.State == "down", s.State == "degraded", s.Voters > 0 || s.Ingress} {
		if is {
			return float64(class)
		}
	}
	return 4 + 1/float64(s.Nodes)
}

func (c *cluster) listSites(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*siteRow]{
		"rank":  {Number: (*siteRow).rank},
		"name":  {Text: func(s *siteRow) string { return s.Name }},
		"state": {Text: func(s *siteRow) string { return s.State }},
		"nodes": {Number: func(s *siteRow) float64 { return float64(s.Nodes) }},
	}, "rank")
	if err != nil {
		return nil, err
	}
	sites := c.sites()
	failing := func(s nodetable.Service) bool { return s.Health == nodetable.Unhealthy && c.seesService(s.ID) }
	for _, m := range c.members {
		if s := sites[m.Site]; m.Alive && slices.ContainsFunc(c.facts.Services[m.AgentID], failing) {
			s.State, s.Unhealthy = "degraded", s.Unhealthy+1
		}
	}
	all := slices.SortedFunc(maps.Values(sites), func(a, b *siteRow) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	l, states := &listing.List{Total: len(all), States: map[string]int{}}, q.Filter("state")
	for _, s := range all {
		if q.Matches(s.Name, s.ID, s.Public) {
			if l.States[s.State]++; states.Matches(s.State) {
				l.Matched++
				rows.Add(s)
			}
		}
	}
	return listing.Encode(l, q, rows.Page(q))
}
