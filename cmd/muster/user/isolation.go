package user

import (
	"fmt"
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

// approveIsolation reports the services that lose clients if a user gets a grant, because a group gets its first
// deployer. It asks for confirmation at a terminal.
func approveIsolation(c *cobra.Command, nodes *client.Client, grant acl.Grant) error {
	if grant.Role != acl.Deployer || grant.Group == "" {
		return cli.ApproveEffects(c)
	}
	effects, err := describeIsolation(c, nodes, grant.Group)
	if err != nil {
		return fmt.Errorf("check which services the change isolates: %w", err)
	}
	if !cli.IsDryRun(c) && (cli.IsConfirmed(c) || !cli.CanAskForApproval(c)) {
		for _, effect := range effects {
			output.Notef(c, "This will %s.", effect)
		}
	}
	return cli.ApproveEffects(c, effects...)
}

func describeIsolation(c *cobra.Command, nodes *client.Client, group string) ([]string, error) {
	grants, err := listGrants(c, nodes)
	if err != nil || slices.Contains(tenant.NewDirectory(nil, grants).Teams, group) {
		return nil, err
	}

	var groups []tenant.Settings
	if err := nodes.GetJSON(c.Context(), tenant.Path, &groups); err != nil {
		return nil, err
	}
	settings := tenant.Groups{}
	for _, g := range groups {
		settings[g.ID] = g
	}
	services, err := listServiceClients(c, nodes, group)
	if err != nil {
		return nil, err
	}
	return describeNewTeam(tenant.NewDirectory(settings, grants), group, services), nil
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
			grants[p.Name+" "+name] = rule.Grant
		}
	}
	return grants, nil
}

// listServiceClients returns at least the services in a group.
func listServiceClients(c *cobra.Command, nodes *client.Client, group string) (pods []serviceClients, _ error) {
	if err := nodes.GetJSON(c.Context(), "/v2/pods", &pods); err != nil {
		return nil, err
	}
	var list struct{ Apps []serviceClients }
	err := nodes.GetJSON(c.Context(), "/v2/apps?id="+url.QueryEscape(group+"/"), &list)
	return append(pods, list.Apps...), err
}

// describeNewTeam returns the effect of a group's first deployer, or none if that closes no service.
func describeNewTeam(tenants tenant.Directory, group string, services []serviceClients) (effects []string) {
	var closed []string
	for _, s := range services {
		old, next := tenants.IsolationOf(s.ID), tenants.IsolationSince(s.ID, group)
		if len(s.AllowFrom) == 0 && !s.AllowAll && next.Group != old.Group {
			closed = append(closed, s.ID)
		}
	}
	if len(closed) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("isolate %s, and cut off the clients outside of it from %s "+
		"(to keep them, set allowFrom or allowAll, or run `muster group set %[1]s --isolated=false`)",
		group, nameServices(closed))}
}

func nameServices(ids []string) string {
	const maxNamed = 5
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if len(ids) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:maxNamed], ", "), len(ids)-maxNamed)
	}
	return strings.Join(ids, ", ")
}
