package backends

import (
	"slices"

	"muster/node/netmap"
	"muster/offers/tenant"
)

// networkMembers holds the projects that have a service in each Compose network, by the network's name.
type networkMembers map[string][]string

func (in Catalog) networkMembers() networkMembers {
	members := networkMembers{}
	for _, d := range in.Definitions {
		c := netmap.ParseCompose(d.ID, func(key string) string { return d.ComposeLabels[key] })
		if !c.HasNetworks() {
			continue
		}
		for _, network := range c.Networks {
			if !slices.Contains(members[network], c.Group) {
				members[network] = append(members[network], c.Group)
			}
		}
	}
	return members
}

// projectsOf returns the sorted groups of the projects that may connect to a service in internal networks. Any deployer
// can name any network, so a team's project counts only for the services of the same team.
func (m networkMembers) projectsOf(server *netmap.Compose, teams []string) []string {
	projects := []string{server.Group}
	for _, network := range server.Networks {
		for _, project := range m[network] {
			separates := func(team string) bool {
				return tenant.Contains(team, project+"/") && !tenant.Contains(team, server.Group+"/")
			}
			if !slices.ContainsFunc(teams, separates) {
				projects = append(projects, project)
			}
		}
	}
	slices.Sort(projects)
	return slices.Compact(projects)
}
