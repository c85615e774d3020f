package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/extension/composelabel"
)

// fetchInternalNetworks returns translate.Input.InternalNetworks, if the project has an external network. The project's
// own services count too, so that a network stays internal when the project that declared it is removed.
func fetchInternalNetworks(ctx context.Context, nodes *client.Client, in translate.Input) (map[string]bool, error) {
	isExternal := func(n types.NetworkConfig) bool { return bool(n.External) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(in.Project.Networks)), isExternal) {
		return nil, nil
	}
	services, err := fetchServicesOfProjects(ctx, nodes, in.Parent)
	if err != nil {
		return nil, fmt.Errorf("networks: check whether the external networks are internal: %w", err)
	}

	internal := map[string]bool{}
	for _, a := range (&deployed{services: services}).active().services {
		if a.Labels[composelabel.Internal] != "true" {
			continue
		}
		for name := range strings.SplitSeq(a.Labels[composelabel.Networks], ",") {
			internal[name] = true
		}
	}
	return internal, nil
}

// warnOfUnsharedNames warns if the project joins a network of another project whose short names it cannot resolve.
func (u *update) warnOfUnsharedNames() {
	own := &netmap.Compose{Group: u.project.Group, Project: u.project.Name}
	for _, unit := range u.units {
		labels, _ := unit.Definition["labels"].(map[string]any)
		if names, _ := labels[composelabel.Networks].(string); names != "" {
			own.Networks = append(own.Networks, strings.Split(names, ",")...)
		}
	}
	isShared := func(name string) bool { return name != netmap.NoNetwork && !strings.HasPrefix(name, own.Project+"_") }
	if !slices.ContainsFunc(own.Networks, isShared) {
		return
	}
	var members apitypes.NodesView
	var list diagnose.ServiceList
	err := u.nodes.GetJSON(u.cmd.Context(), "/muster/v1/nodes", &members)
	if err == nil { // the leader has the network map even if it is not part of the cluster network
		err = u.nodes.GetJSON(u.cmd.Context(), cli.NodePath(diagnose.ServicesPath, string(members.Leader), nil), &list)
	}
	if err != nil {
		u.warnOnce(fmt.Sprintf("networks: failed to check that the names of other projects resolve: %v", err))
	}
	u.warnOnce(describeUnsharedNames(own, list.Services)...)
}

// describeUnsharedNames returns a warning for each project that shares a network with own, but not its names.
func describeUnsharedNames(own *netmap.Compose, services []diagnose.Service) (warnings []string) {
	described := map[string]bool{}
	for _, s := range services {
		other := s.Compose
		if other == nil || other.Group == own.Group || described[other.Group] || own.Resolves(other) {
			continue
		}
		if shared := own.SharedNetworks(other); len(shared) > 0 {
			described[other.Group] = true
			warnings = append(warnings, fmt.Sprintf("networks: project %s does not share its short names through %s, "+
				"because its group has settings or its own deployer: use full names, such as %s for %s",
				other.Project, shared[0], s.Name, other.Service))
		}
	}
	return warnings
}
