package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
)

func nodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "List, drain, configure, restart and remove nodes"}
	c.Long = c.Short + ". To add one, see `muster token create` and `muster join`."
	c.AddCommand(nodeListCommand(), nodeShowCommand(), nodeSetCommand(), nodeAcceptCommand())
	c.AddCommand(nodePromoteCommand(), nodeDemoteCommand(), nodeReplaceCommand(), nodeRemoveCommand(), nodePoolsCommand())
	c.AddCommand(drainCommand(), deactivateCommand(), reactivateCommand(), maintenanceCommand(), leaveCommand(), goneCommand())
	return c
}

func nodeRemoveCommand() *cobra.Command {
	var force bool
	c := cli.Command("rm NODE", "Permanently remove a member from the cluster", cli.ExactlyOneArg("NODE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		var list []apitypes.MemberInfo
		if err := nodes.GetJSON(c.Context(), membersPath, &list); err != nil {
			return err
		}
		m, err := memberToRemove(list, args[0], force)
		if err != nil {
			return err
		}
		unrecorded, lookupErr := agentWithoutRecord(c.Context(), nodes, list, m)
		if lookupErr != nil {
			output.Notef(c, "warning: %v", lookupErr)
		}
		if unrecorded.ID == "" {
			if t, err := resolve.Agent(c.Context(), nodes, m.Peer); err == nil { // a member need not have an agent
				warnAboutVolumes(c, nodes, t, true)
			}
		}
		if force || !m.Alive { // otherwise the leader rejects the request
			warnAboutRemoval(c, nodes, m.Peer)
		}
		err = cli.Approve(c, func() ([]string, error) {
			if m.Alive && !force {
				return nil, fmt.Errorf("%s is running: run `muster node leave` on it, or add --force", m.Name)
			}
			effects := []string{fmt.Sprintf("permanently remove %s (%s) from the cluster", m.Name, output.ShortID(m.Peer))}
			if agent := cmp.Or(m.AgentID, unrecorded.ID); agent != "" {
				effects = append(effects, goneEffect(c, nodes, resolve.Target{ID: agent, Node: m.Name}))
			}
			return effects, nil
		})
		if err != nil {
			return err
		}

		path := membersPath + "/" + url.PathEscape(m.Peer)
		if force {
			path += "?force=yes"
		}
		if force && cli.UsesContext(c) {
			if nodes, err = avoidNode(c.Context(), nodes, m.Peer); err != nil {
				return err
			}
		}
		if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, nil); err != nil {
			return err
		}
		if unrecorded.ID != "" { // the leader cannot tell that it was the member's agent
			warnAboutVolumes(c, nodes, unrecorded, true)
			if err := markGone(c, nodes, unrecorded); err != nil {
				return fmt.Errorf("%s was removed, but its agent was not: run `muster node gone %s`: %w",
					m.Name, unrecorded.ID, err)
			}
		}
		return output.Show(c, map[string]string{"removed": m.Peer, "name": m.Name}, func(out *output.Printer) {
			out.Line("%s (%s%s) was removed, and its certificate is no longer accepted.", m.Name, output.ShortID(m.Peer), withPrefix(" at ", m.Address))
			if m.AgentID != "" || unrecorded.ID != "" {
				out.Line("Its agent and tasks are marked as gone.")
			}
		})
	})
	c.Long = `Permanently removes a member, for example after its machine was lost or stolen. All other members
reject it within seconds, and its agent and tasks are marked as gone.

To remove a running node, prefer "muster node leave". If a new machine takes its place, use
"muster node replace". Like "muster node leave", it warns before it cuts off nodes or clients.`
	c.Example = `  muster node rm node4`
	c.Flags().BoolVar(&force, "force", false, "remove the member even if it is alive")
	return cli.MarkDestructive(c)
}

// avoidNode returns a client for another node if nodes is connected to peer, because a node rejects its own forced
// removal, and a context can select any voter. It returns nodes itself if no other node responds.
func avoidNode(ctx context.Context, nodes *client.Client, peer string) (*client.Client, error) {
	var view apitypes.NodesView
	if err := nodes.GetJSON(ctx, nodesPath, &view); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(view.Nodes, func(n apitypes.NodeView) bool { return n.Self && string(n.Peer) == peer }) {
		return nodes, nil
	}
	others, err := nodes.Others(ctx)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		if other.GetJSON(ctx, nodesPath, &view) == nil {
			return other, nil
		}
	}
	return nodes, nil
}

// memberToRemove returns the member that text selects, using the rules of apitypes.ResolveNode. If several members have the same
// name and exactly one of them is unresponsive, it picks the unresponsive member. Such duplicates are typical after a
// machine has rejoined with a new disk. With force, an ambiguous name is always an error, because the user may mean a
// live member.
func memberToRemove(list []apitypes.MemberInfo, text string, force bool) (apitypes.MemberInfo, error) {
	m, err := apitypes.ResolveNode(list, apitypes.MemberInfo.Identifiers, text)
	e := (*apitypes.NameError)(nil)
	switch {
	case !errors.As(err, &e):
		return m, err
	case !e.Several:
		return m, fmt.Errorf("member %q not found; the members are:%s", text, e.List())
	case force || slices.ContainsFunc(e.Choices, func(c apitypes.NodeIdentifiers) bool { return c.Name != text }):
		return m, err
	}
	silent := slices.DeleteFunc(slices.Clone(list), func(m apitypes.MemberInfo) bool { return m.Alive || m.Name != text })
	if len(silent) == 1 {
		return silent[0], nil
	}
	return m, err
}
