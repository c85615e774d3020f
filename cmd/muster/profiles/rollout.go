package profiles

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
)

// maxOutage is how long the API may be unavailable, because the rollout also restarts the node that serves it.
const maxOutage = 5 * time.Minute

func statusCommand() *cobra.Command {
	return cli.QueryCommand("status", "Show the progress of each node", func(c *cobra.Command, nodes *client.Client) error {
		var r profile.Rollout
		if err := nodes.GetJSON(c.Context(), profile.RolloutPath, &r); err != nil {
			return explainMissingRoute(err)
		}
		return showRollout(c, r)
	})
}

func showRollout(c *cobra.Command, r profile.Rollout) error {
	return output.Show(c, r, func(out *output.Printer) {
		var rows [][]string
		for _, n := range r.Nodes {
			summary, _, _ := strings.Cut(n.Message, "\n")
			rows = append(rows, []string{n.Node, string(n.State), summary})
		}
		if len(rows) > 0 {
			out.Table([]string{"NODE", "STATE", "MESSAGE"}, rows)
		}
		for _, n := range r.Nodes {
			for _, line := range strings.Split(strings.TrimSpace(n.Message), "\n")[1:] { // the failed daemon's output
				out.Line("%s | %s", n.Node, line)
			}
		}
		out.Line("%s", summarizeRollout(r))
	})
}

func summarizeRollout(r profile.Rollout) string {
	var omitted []string
	var remedy string
	for _, n := range r.Nodes {
		if n.State != profile.Current {
			omitted = append(omitted, n.Node)
		}
		if n.State == profile.Diverged {
			remedy = " Check the profiles, then run `muster node settings retry` to replace the settings of diverged nodes."
		}
	}
	if r.Status == waves.Complete && omitted != nil {
		return fmt.Sprintf("The rollout has left out %s.%s", output.JoinTruncated(omitted, ", "), remedy)
	}
	return fmt.Sprintf("The rollout is %s.%s", r.Status, remedy)
}

// sendChange sends a request that starts a rollout, and follows it.
func sendChange(c *cobra.Command, nodes *client.Client, method, path string, body any) error {
	isSet := func(name string) bool { f := c.Flags().Lookup(name); return f != nil && f.Value.String() == "true" }
	var s profile.Selection
	if err := nodes.SendJSON(c.Context(), method, path, body, &s); err != nil {
		if method == http.MethodDelete { // status 404 refers to the profile
			return err
		}
		return explainMissingRoute(err)
	}
	summary := summarizeSelection(s)
	if isSet("detach") {
		return output.Show(c, s, func(out *output.Printer) { out.Line("%s", summary) })
	}
	output.Notef(c, "%s", summary)
	r, err := awaitRollout(c, nodes)
	if err != nil {
		return fmt.Errorf("%w; the rollout continues: see `muster node settings status`", err)
	}
	if err := showRollout(c, r); err != nil || r.Status != waves.Stopped {
		return err
	}
	return errors.New("a node has failed: correct the profile, or run `muster node settings retry` or " +
		"`muster node settings skip --node NAME`")
}

func awaitRollout(c *cobra.Command, nodes *client.Client) (profile.Rollout, error) {
	printed, lastResponse := map[string]bool{}, time.Now()
	printOnce := func(line string) {
		if !printed[line] {
			printed[line] = true
			output.Notef(c, "%s", line)
		}
	}
	for {
		var r profile.Rollout
		switch err := nodes.GetJSON(c.Context(), profile.RolloutPath, &r); {
		case err != nil && time.Since(lastResponse) > maxOutage:
			return r, err
		case err == nil && r.Status != waves.Running && r.Status != waves.AwaitingQuorum:
			return r, nil
		case err == nil:
			lastResponse = time.Now()
		}
		if r.Status == waves.AwaitingQuorum {
			printOnce("Waiting for unavailable voters: see `muster cluster quorum`")
		}
		for _, n := range r.Nodes {
			if n.State == profile.Changing {
				printOnce("Changing " + n.Node)
			}
		}
		select {
		case <-c.Context().Done():
			return r, context.Cause(c.Context())
		case <-time.After(500 * time.Millisecond):
		}
	}
}
