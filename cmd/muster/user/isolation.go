package user

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users/sso"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// serviceClients holds the fields of an app or pod that select its clients.
type serviceClients struct {
	ID        string
	AllowFrom []string
	AllowAll  bool
}

// approveIsolation reports the services whose clients change if a user gets a grant, because a group gets its first
// deployer or loses its last one. It asks for confirmation at a terminal. An empty grant stands for a removal.
func approveIsolation(c *cobra.Command, nodes *client.Client, user string, grant acl.Grant) error {
	effects, err := describeIsolation(c, nodes, user, grant)
	if err != nil && (cli.IsDryRun(c) || (grant.Role == acl.Deployer && grant.Group != "")) {
		return fmt.Errorf("check which services the change isolates: %w", err)
	}
	if err != nil { // this must not keep an admin from revoking a user's access
		output.Notef(c, "Failed to check whether a group loses its last deployer, and thus its isolation: %v", err)
	}
	if !cli.IsDryRun(c) && (cli.IsConfirmed(c) || !cli.CanAskForApproval(c)) {
		for _, effect := range effects {
			output.Notef(c, "This will %s.", effect)
		}
	}
	return cli.ApproveEffects(c, effects...)
}

func describeIsolation(c *cobra.Command, nodes *client.Client, user string, grant acl.Grant) ([]string, error) {
	before, err := listGrants(c, nodes)
	if err != nil {
		return nil, err
	}
	after := maps.Clone(before)
	after[user] = grant
	oldTeams, newTeams := tenant.NewDirectory(nil, before).Teams, tenant.NewDirectory(nil, after).Teams
	changed := slices.DeleteFunc(slices.Concat(oldTeams, newTeams), func(group string) bool {
		return slices.Contains(oldTeams, group) && slices.Contains(newTeams, group)
	})
	if len(changed) == 0 {
		return nil, nil
	}

	var groups []tenant.Settings
	if err := nodes.GetJSON(c.Context(), tenant.Path, &groups); err != nil {
		return nil, err
	}
	settings := tenant.Groups{}
	for _, g := range groups {
		settings[g.ID] = g
	}
	services, err := listServiceClients(c, nodes, changed)
	if err != nil {
		return nil, err
	}
	return compareIsolation(tenant.NewDirectory(settings, before), tenant.NewDirectory(settings, after), services), nil
}

// listGrants returns the grants of the users and of the single sign-on rules.
func listGrants(c *cobra.Command, nodes *client.Client) (acl.Grants, error) {
	list, err := listUsers(c, nodes)
	if err != nil {
		return nil, err
	}
	var providers []sso.Provider
	if err := nodes.GetJSON(c.Context(), sso.Path, &providers); err != nil {
		return nil, err
	}

	grants := acl.Grants{}
	for _, u := range list {
		grants[u.Name] = u.Grant
	}
	for _, p := range providers {
		for name, rule := range p.Rules {
			grants[ruleKey(p.Name, name)] = rule.Grant
		}
	}
	return grants, nil
}

// ruleKey identifies a single sign-on rule among the names of users.
func ruleKey(provider, rule string) string { return provider + " " + rule }

// listServiceClients returns at least the services in the groups. It can repeat some.
func listServiceClients(c *cobra.Command, nodes *client.Client, groups []string) (all []serviceClients, _ error) {
	if err := nodes.GetJSON(c.Context(), "/v2/pods", &all); err != nil {
		return nil, err
	}
	for _, group := range groups {
		var list struct{ Apps []serviceClients }
		if err := nodes.GetJSON(c.Context(), "/v2/apps?id="+url.QueryEscape(group+"/"), &list); err != nil {
			return nil, err
		}
		all = append(all, list.Apps...)
	}
	return all, nil
}

// compareIsolation returns one effect for each group that gains or loses its default isolation, and has services that
// this affects.
func compareIsolation(before, after tenant.Directory, services []serviceClients) (effects []string) {
	closed, opened := map[string][]string{}, map[string][]string{} // service IDs by group
	for _, s := range services {
		old, next := before.IsolationOf(s.ID), after.IsolationOf(s.ID)
		switch {
		case len(s.AllowFrom) > 0 || s.AllowAll:
		case len(next.Group) > len(old.Group):
			closed[next.Group] = append(closed[next.Group], s.ID)
		case len(next.Group) < len(old.Group):
			opened[old.Group] = append(opened[old.Group], s.ID)
		}
	}

	for _, group := range slices.Sorted(maps.Keys(closed)) {
		effects = append(effects, fmt.Sprintf("isolate %s, and cut off the clients outside of it from %s "+
			"(to keep them, set allowFrom or allowAll, or run `muster group set %[1]s --isolated=false`)",
			group, nameServices(closed[group])))
	}
	for _, group := range slices.Sorted(maps.Keys(opened)) {
		effects = append(effects, fmt.Sprintf("open %s to clients outside of %s, which loses its last deployer "+
			"(to keep them out, run `muster group set %[2]s --isolated`)", nameServices(opened[group]), group))
	}
	return effects
}

func nameServices(ids []string) string {
	const maxNamed = 5
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if len(ids) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamed], ", "), len(ids)-maxNamed)
	}
	return strings.Join(ids, ", ")
}
