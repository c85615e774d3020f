package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/consensus/elect"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/p2p/identity"
)

// eventsShown is the number of recent events in the table.
const eventsShown = 20

func quorumCommand() *cobra.Command {
	c := cli.QueryCommand("quorum", "Show the state of the Raft quorum", func(c *cobra.Command, nodes *client.Client) error {
		view, err := fetchQuorumReport(c.Context(), nodes)
		if err != nil {
			return err
		}
		return output.Show(c, view, func(out *output.Printer) { printQuorum(out, view) })
	})
	c.Long = `Shows the voters and standbys (non-voters that replicate the log), how far each lags behind the
leader, and why it was chosen. Also lists recent quorum changes, as recorded by current and former
leaders.

If there is no leader, it shows the view of the queried node.`
	return c
}

// quorumReport is the output of `muster cluster quorum`: the leader's view, with the events that all members
// have recorded.
type quorumReport struct {
	apitypes.QuorumView
	Events []quorumEvent `json:"events"`

	names map[string]string // node names by peer ID
}

// quorumEvent is an event with the name of the node that recorded it.
type quorumEvent struct {
	By string `json:"by"`
	apitypes.QuorumEvent
}

// fetchQuorumReport queries all members of the quorum. It skips those that do not respond in time.
func fetchQuorumReport(ctx context.Context, nodes *client.Client) (quorumReport, error) {
	var members apitypes.NodesView
	if err := nodes.GetJSON(ctx, "/muster/v1/nodes", &members); err != nil {
		return quorumReport{}, err
	}
	views, err := quorumViews(ctx, nodes, members)
	if err != nil {
		return quorumReport{}, err
	}
	report := quorumReport{Events: []quorumEvent{}, names: map[string]string{}}
	why := map[string]quorumEvent{}
	for _, n := range members.Nodes {
		report.names[string(n.Peer)] = n.Name
		v, ok := views[n.Peer]
		if !ok {
			continue
		}
		if n.Peer == members.Leader || n.Self && report.Node == "" {
			report.QuorumView = v
		}
		for _, e := range v.Events {
			report.Events = append(report.Events, quorumEvent{n.Name, e})
		}
	}
	slices.SortStableFunc(report.Events, func(a, b quorumEvent) int { return a.Time.Compare(b.Time) })
	for _, e := range report.Events {
		if e.Node != "" && e.Error == "" {
			why[e.Node] = e
		}
	}
	for _, list := range [][]apitypes.MemberView{report.Voters, report.Standbys} {
		for i := range list {
			list[i].Why = why[list[i].Peer].Reason
		}
	}
	return report, nil
}

// quorumViews concurrently queries the members of the quorum and the connected node.
func quorumViews(ctx context.Context, nodes *client.Client, members apitypes.NodesView) (map[identity.PeerID]apitypes.QuorumView, error) {
	var (
		mu    sync.Mutex
		wg    sync.WaitGroup
		fault error
		views = map[identity.PeerID]apitypes.QuorumView{}
	)
	for _, n := range members.Nodes {
		if !n.Self && (!n.Alive || !slices.Contains([]string{"leader", "voter", "standby"}, n.Role)) {
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			var v apitypes.QuorumView
			err := nodes.GetJSON(ctx, cli.NodePath("/muster/v1/quorum", string(n.Peer), nil), &v)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				views[n.Peer] = v
			case n.Self:
				fault = err
			}
		})
	}
	wg.Wait()
	return views, fault
}

// LeaderQuorum returns the quorum status from the leader, because only the leader knows how far each member's log lags
// behind. If the leader does not respond, it returns the status from the node that the CLI is connected to.
func LeaderQuorum(c *cobra.Command, nodes *client.Client) (apitypes.QuorumView, error) {
	report, err := fetchQuorumReport(c.Context(), nodes)
	return report.QuorumView, err
}

func printQuorum(out *output.Printer, view quorumReport) {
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
func printLeaderless(out *output.Printer, view quorumReport) {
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
	out.Line("Use `muster cluster recover` (formerly muster recover) only after confirming that a majority is " +
		"permanently lost. It checks with the other members first.\n")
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

func printQuorumEvents(out *output.Printer, view quorumReport) {
	var rows [][]string
	for _, e := range view.Events[max(0, len(view.Events)-eventsShown):] {
		text := strings.TrimSpace(e.Reason + " " + e.Error)
		rows = append(rows, []string{e.Time.Local().Format(time.DateTime), fmt.Sprint(e.Term), e.By, changeLabel(e.What), cmp.Or(view.names[e.Node], output.ShortID(e.Node)), text})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"TIME", "TERM", "BY", "CHANGE", "NODE", "REASON"}, rows)
	}
}
