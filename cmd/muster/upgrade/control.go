package upgrade

import (
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/rolloutclient"
	"muster/node/client"
	"muster/node/fleet/release"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

func send(c *cobra.Command, nodes *client.Client, method, suffix string, body any) (s release.Status, err error) {
	err = nodes.SendJSON(c.Context(), method, release.Path+suffix, body, &s)
	return s, err
}

// Subject returns the rollout of upgrades.
func Subject() rolloutclient.Subject {
	load := func(c *cobra.Command, nodes *client.Client) (rolloutclient.Report, error) {
		s, err := send(c, nodes, http.MethodGet, "", nil)
		return reportOf(s), err
	}
	return rolloutclient.Subject{Kind: waves.Upgrade, Load: load, Send: sendAction}
}

func sendAction(c *cobra.Command, nodes *client.Client, action waves.Action, s selector.Selector) (handled bool, err error) {
	var status release.Status
	switch {
	case action == waves.Resume && s.IsZero():
		_, err = send(c, nodes, http.MethodPost, "/resume", nil)
	case action == waves.Skip && len(s.Pools)+len(s.Labels) == 0:
		_, err = send(c, nodes, http.MethodPost, "/skip", release.SkipRequest{Nodes: s.Nodes})
	case action == waves.Cancel:
		status, err = send(c, nodes, http.MethodDelete, "", nil)
	default:
		return false, nil
	}
	if err != nil {
		return true, err
	}
	if action != waves.Cancel {
		return true, Subject().Follow(c, nodes)
	}
	return true, output.Result(c, status,
		"canceled the upgrade; upgraded nodes keep the release, and restarting nodes finish")
}

func needsFinish(s release.Status) bool {
	return s.State.IsFinished() && s.Count(release.Upgraded) > 0 && s.Selector.IsZero() && !s.Rollback && !s.Finished
}

func reportOf(s release.Status) rolloutclient.Report {
	r := waves.Rollout{Kind: waves.Upgrade, Target: s.Target(), State: s.State, Reason: s.Reason, Started: s.Started, Pace: s.Pace}
	if !s.Rollback && !s.Finished {
		r.Actions = []waves.Action{waves.Rollback}
	}
	var rows [][]string
	for _, n := range s.Nodes {
		shared := waves.NodeStatus{Peer: n.Peer, Name: n.Name, State: n.State.Shared(), Reason: n.Reason}
		switch {
		case n.Overdue && n.State == release.Restarting:
			shared.State = waves.Failed
		case n.State == release.Downloaded:
			shared.State = waves.Preparing
		case n.State == release.Failed:
			n.Reason = "" // too long for a table
		case n.State == release.Upgraded && s.Rollback:
			n.State = "rolled back"
		}
		r.Nodes, rows = append(r.Nodes, shared), append(rows, []string{n.Name, n.Version, string(n.State), n.Reason})
	}
	return rolloutclient.Report{Rollout: r, JSON: s, Print: func(out *output.Printer, brief bool) {
		if out.Line("%s", rolloutclient.Summarize(r)); !brief && rows != nil {
			out.Table([]string{"NODE", "VERSION", "STATE", "REASON"}, rows)
		}
		if needsFinish(s) {
			out.Line("`muster rollout rollback upgrade` undoes it, until you run `muster upgrade finish` with the new release's CLI")
		}
	}}
}
