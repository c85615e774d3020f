package profiles

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/rolloutclient"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

// Subject returns the rollout of settings.
func Subject() rolloutclient.Subject {
	return rolloutclient.Subject{Kind: waves.Settings, Load: loadRollout, Send: sendAction}
}

func sendAction(c *cobra.Command, nodes *client.Client, action waves.Action, s selector.Selector) (handled bool, _ error) {
	suffix, handled := map[waves.Action]string{waves.Resume: "/retry", waves.Skip: "/skip"}[action]
	if !handled {
		return false, nil
	}
	var selected profile.Selection
	if err := nodes.SendJSON(c.Context(), http.MethodPost, profile.RolloutPath+suffix, s, &selected); err != nil {
		return true, err
	}
	if !cli.Waits(c) {
		return true, output.Result(c, selected, "The rollout continues: see `muster rollout status settings`.")
	}
	return true, Subject().Follow(c, nodes)
}

func loadRollout(c *cobra.Command, nodes *client.Client) (rolloutclient.Report, error) {
	var r profile.Rollout
	err := nodes.GetJSON(c.Context(), profile.RolloutPath, &r)
	shared := waves.Rollout{Kind: waves.Settings, State: r.Status, Reason: r.Reason, Pace: r.Pace}
	var rows [][]string
	for _, n := range r.Nodes {
		summary, _, _ := strings.Cut(n.Message, "\n")
		rows = append(rows, []string{n.Node, string(n.State), summary})
		shared.Nodes = append(shared.Nodes, waves.NodeStatus{Peer: n.Peer, Name: n.Node, State: n.State.Shared(), Reason: n.Message})
	}
	return rolloutclient.Report{Rollout: shared, JSON: r, Print: func(out *output.Printer, _ bool) {
		if len(rows) > 0 {
			out.Table([]string{"NODE", "STATE", "MESSAGE"}, rows)
		}
		out.Line("%s", summarizeRollout(r))
	}}, err
}

func summarizeRollout(r profile.Rollout) string {
	var omitted []string
	var remedy string
	for _, n := range r.Nodes {
		if n.State != profile.Current {
			omitted = append(omitted, n.Node)
		}
		if n.State == profile.Diverged {
			remedy = " Check the profiles, then run `muster rollout resume settings` to replace the settings of diverged nodes."
		}
	}
	if r.Status == waves.Complete && omitted != nil {
		return fmt.Sprintf("The rollout has left out %s.%s", output.JoinTruncated(omitted, ", "), remedy)
	}
	return fmt.Sprintf("The rollout is %s.%s", r.Status, remedy)
}

// sendChange sends a request that starts a rollout.
func sendChange(c *cobra.Command, nodes *client.Client, method, path string, body any) (profile.Selection, error) {
	var s profile.Selection
	err := nodes.SendJSON(c.Context(), method, path, body, &s)
	return s, err
}

// policyQuery returns the query, with its question mark, for a command's rollout flags.
func policyQuery(c *cobra.Command) (string, error) {
	policy, given, err := rolloutclient.PolicyOf(c)
	if err != nil || !given {
		return "", err
	}
	text, err := json.Marshal(policy)
	return "?" + url.Values{profile.PolicyParameter: {string(text)}}.Encode(), err
}
