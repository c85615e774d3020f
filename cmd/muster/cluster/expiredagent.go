package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/offers/registry"
)

// An agent can lack a record although instances have volumes on it, as after maintenance. Only the volumes still
// connect such an agent's ID with a host name.

// agentToMarkGone is like resolve.Agent, but also finds an agent that has no record.
func agentToMarkGone(ctx context.Context, nodes *client.Client, text string) (resolve.Target, error) {
	t, err := resolve.Agent(ctx, nodes, text)
	if err == nil {
		return t, nil
	}
	var members []apitypes.MemberInfo
	if listErr := nodes.GetJSON(ctx, membersPath, &members); listErr != nil {
		return t, errors.Join(err, listErr)
	}
	m, noMember := apitypes.ResolveNode(members, apitypes.MemberInfo.Identifiers, text)
	if e, isName := errors.AsType[*apitypes.NameError](noMember); isName && e.Several || m.Alive {
		return t, err
	} else if noMember != nil { // it may have been removed
		m = apitypes.MemberInfo{Hostname: text, Role: registry.RoleWorker}
	}
	found, lookupErr := agentWithoutRecord(ctx, nodes, members, m)
	if found.ID == "" {
		return t, errors.Join(err, lookupErr)
	}
	return found, nil
}

// agentWithoutRecord returns the agent that has volumes on the host of a member without an agent. Its ID is empty if
// there is none.
func agentWithoutRecord(
	ctx context.Context, nodes *client.Client, members []apitypes.MemberInfo, m apitypes.MemberInfo,
) (resolve.Target, error) {
	if m.AgentID != "" || !registry.RunsTasks(m.Role) {
		return resolve.Target{}, nil
	}
	var response struct{ Volumes []marathon.VolumeSet }
	if err := nodes.GetJSON(ctx, "/v2/volumes?groupVolumes=true", &response); err != nil {
		return resolve.Target{}, fmt.Errorf("failed to check for volumes on this node: %w", err)
	}
	return agentOfVolumes(response.Volumes, members, m)
}

func agentOfVolumes(
	volumes []marathon.VolumeSet, members []apitypes.MemberInfo, m apitypes.MemberInfo,
) (t resolve.Target, _ error) {
	hasHost := func(m apitypes.MemberInfo, host string) bool {
		return m.Hostname == host || m.Hostname == "" && m.Name == host
	}
	var ids []string
	for _, v := range volumes {
		if v.Index == nil || v.State == storage.Lost || !hasHost(m, v.Host) || slices.Contains(ids, v.AgentID) ||
			slices.ContainsFunc(members, func(other apitypes.MemberInfo) bool { return other.AgentID == v.AgentID }) {
			continue
		}
		ids, t = append(ids, v.AgentID), resolve.Target{ID: v.AgentID, Hostname: v.Host, Node: m.Name}
	}
	hasNamesake := slices.ContainsFunc(members, func(other apitypes.MemberInfo) bool {
		return other.Peer != m.Peer && other.AgentID == "" && hasHost(other, t.Hostname)
	})
	if len(ids) > 1 || len(ids) == 1 && hasNamesake {
		return resolve.Target{}, fmt.Errorf("several machines have had the host name %s: run `muster node gone AGENT` "+
			"for each lost one of %s", t.Hostname, strings.Join(ids, ", "))
	}
	return t, nil
}
