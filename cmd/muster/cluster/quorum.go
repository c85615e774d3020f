package cluster

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/consensus/elect"
	"muster/node/apitypes"
	"muster/node/client"
)

// eventsShown is the number of recent events in the table.
const eventsShown = 20

func quorumCommand() *cobra.Command {
	c := cli.QueryCommand("quorum", "Show the state of the Raft quorum", func(c *cobra.Command, nodes *client.Client) error {
		view, err := resolve.Quorum(c.Context(), nodes)
		if err != nil {
			return err
		}
		return output.Show(c, view, func(out *output.Printer) { printQuorum(out, view) })
	})
	c.Long = `Shows the voters and standbys (non-voters that replicate the log), how far each lags behind the
leader, and why it was chosen. Also lists recent quorum changes, as recorded by current and former
leaders.

If there is no leader, it shows the view of the queried node.`
	c.Example = `  muster cluster quorum`
	return c
}

func printQuorum(out *output.Printer, view resolve.QuorumReport) {
	if view.Fault != "" {
		out.Line("This node is not participating in the quorum: %s\n", view.Fault)
	}
	if view.Lost {
		out.Line("This node's Raft log was corrupt and has been set aside. The node votes again once the leader has restored the log.\n")
	}
	if view.Leader == "" {
		printLeaderless(out, view)
	} else {
		out.Line("Term %d; the log has %d entries, and this node has applied %d (%s).\n",
			view.Term, view.LastIndex, view.Applied, view.Role)
	}
	var rows [][]string
	add := func(role string, list []apitypes.MemberView) {
		for _, m := range list {
			r, contact := role, ""
			if m.Peer == view.Leader {
				r = "leader"
			}
			if !m.LastContact.IsZero() {
				contact = output.Duration(view.Since(m.LastContact))
			}
			up := "unresponsive"
			if m.Alive {
				up = output.Since(m.Started)
			}
			rows = append(rows, []string{
				m.Name, r, up, contact, strconv.FormatUint(m.Lag, 10), apitypes.FormatZone(m.Zone), m.Why, output.ShortID(m.Peer),
			})
		}
	}
	add("voter", view.Voters)
	add("standby", view.Standbys)
	out.SetOptionalColumns("PEER", "TERM")
	out.Table([]string{"NAME", "ROLE", "UP", "LAST CONTACT", "BEHIND", "ZONE", "REASON", "PEER"}, rows)
	printQuorumEvents(out, view)
}

// printLeaderless explains how many voters are needed to elect a leader.
func printLeaderless(out *output.Printer, view resolve.QuorumReport) {
	alive := 0
	for _, v := range view.Voters {
		if v.Alive {
			alive++
		}
	}
	if len(view.Voters) == 0 {
		out.Line("No leader is known, and this node does not know the voters.\n")
		return
	}
	out.Line("No leader is known, so the cluster cannot make changes; tasks keep running. "+
		"Voters alive: %d of %d; required: %d.", alive, len(view.Voters), len(view.Voters)/2+1)
	out.Line("Start the unresponsive voters or restore the network to them: they may have a leader that this node cannot reach.")
	out.Line("Use `muster cluster recover` only after confirming that a majority is permanently lost. " +
		"It checks with the other members first.\n")
}

// changeLabel returns the text that the table shows for the kind of a quorum event.
func changeLabel(what string) string {
	switch what {
	case elect.BecameLeader:
		return "became leader"
	case elect.SteppedDown:
		return "stepped down"
	}
	return what
}

func printQuorumEvents(out *output.Printer, view resolve.QuorumReport) {
	var rows [][]string
	for _, e := range view.Events[max(0, len(view.Events)-eventsShown):] {
		text := strings.TrimSpace(e.Reason + " " + e.Error)
		rows = append(rows, []string{e.Time.Local().Format(time.DateTime), fmt.Sprint(e.Term), e.By, changeLabel(e.What), cmp.Or(view.Names[e.Node], output.ShortID(e.Node)), text})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"TIME", "TERM", "BY", "CHANGE", "NODE", "REASON"}, rows)
	}
}
