package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/peers"
)

func nodeCommand() *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "List the members, and shut one out", GroupID: "operate"}
	c.AddCommand(nodeListCommand(), nodeRemoveCommand())
	return c
}

func nodeListCommand() *cobra.Command {
	return ask.Command("list", "List all members, silent ones too, with their roles and the tokens that they joined with", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		var list []peers.MemberInfo
		if err := nodes.GetJSON(c.Context(), membersPath, &list); err != nil {
			return err
		}
		return output.Show(c, list, func(out *output.Printer) {
			var rows [][]string
			for _, m := range list {
				state := "up"
				if !m.Alive {
					state = "silent"
				}
				rows = append(rows, []string{m.Name, m.Role, state, m.Joined.Local().Format(time.DateTime), m.Token, m.Peer})
			}
			out.Table([]string{"NAME", "ROLE", "STATE", "JOINED", "TOKEN", "PEER"}, rows)
		})
	})
}

func nodeRemoveCommand() *cobra.Command {
	var force bool
	c := ask.Command("remove NODE", "Shut a member out for good", ask.One("NODE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		var list []peers.MemberInfo
		if err := nodes.GetJSON(c.Context(), membersPath, &list); err != nil {
			return err
		}
		m, err := removable(list, args[0], force)
		if err != nil {
			return err
		}
		if t, err := resolve.Agent(c.Context(), nodes, m.Peer); err == nil { // a member need not have an agent
			warnAboutVolumes(c, nodes, t, true)
		}
		path := membersPath + "/" + url.PathEscape(m.Peer)
		if force {
			path += "?force=yes"
		}
		if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, nil); err != nil {
			return err
		}
		return output.Show(c, map[string]string{"removed": m.Peer, "name": m.Name}, func(out *output.Printer) {
			out.Line("%s (%s%s) is removed: nobody serves it any more, and its certificate is worth nothing.", m.Name, output.ShortID(m.Peer), after(" at ", m.Address))
			out.Line("Its agent is gone, and with it its tasks.")
		})
	})
	c.Long = `Shuts a member out for good, as after the loss or theft of a machine. All others refuse it within
seconds; its agent and its tasks are gone. One that is alive should rather leave by itself: muster leave.`
	c.Flags().BoolVar(&force, "force", false, "although it is alive")
	return c
}

// removable finds the member that text names, as peers.Pick takes it. Of several with that very name it is the one that
// is silent: a machine whose disk was replaced has joined again under its old name. Who forces it may mean one that lives.
func removable(list []peers.MemberInfo, text string, force bool) (peers.MemberInfo, error) {
	m, err := peers.Pick(list, peers.MemberInfo.Called, text)
	e := (*peers.NameError)(nil)
	switch {
	case !errors.As(err, &e):
		return m, err
	case !e.Several:
		return m, fmt.Errorf("no member is called %q; there are:%s", text, e.List())
	case force || slices.ContainsFunc(e.Choices, func(c peers.Called) bool { return c.Name != text }):
		return m, err
	}
	silent := slices.DeleteFunc(slices.Clone(list), func(m peers.MemberInfo) bool { return m.Alive || m.Name != text })
	if len(silent) == 1 {
		return silent[0], nil
	}
	return m, err
}
