package rollouts

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

// Subject adapts one kind of rollout to the shared commands. Upgrades and settings have their own routes and JSON
// output, which earlier releases also serve.
type Subject struct {
	Kind waves.Kind
	// Load returns the current progress.
	Load func(*cobra.Command, *client.Client) (Report, error)
	// Send carries out an action over the kind's own route, if it has one for the request. It may be nil.
	Send func(*cobra.Command, *client.Client, waves.Action, selector.Selector) (handled bool, _ error)
}

// Report is the progress of a rollout.
type Report struct {
	waves.Rollout
	JSON any
	// Print writes the summary. If brief is true, it may leave out the nodes.
	Print func(out *output.Printer, brief bool)
}

// Commands returns the subcommands that control the rollout.
func (s Subject) Commands() []*cobra.Command {
	status := cli.QueryCommand("status", "Show the progress of each node", func(c *cobra.Command, nodes *client.Client) error {
		return s.showOrFollow(c, nodes, cli.Waits(c))
	})
	cli.AddWaitFlag(status, false)
	all := []*cobra.Command{
		status,
		s.actionCommand(waves.Pause, "Restart no further nodes for now"),
		s.actionCommand(waves.Resume, "Continue the rollout, and retry failed nodes or selected skipped ones"),
		s.actionCommand(waves.Promote, "Start the next wave"),
		s.actionCommand(waves.Skip, "Continue the rollout without some nodes"),
		s.actionCommand(waves.Cancel, "Stop the rollout, and leave all nodes as they are"),
	}
	switch s.Kind {
	case waves.Upgrade:
		all = append(all, s.actionCommand(waves.Rollback, "Return the upgraded nodes to their previous binaries"))
	case waves.Settings:
		all = append(all, s.actionCommand(waves.Rollback, "Restore the profiles from before the last rollout"))
	}
	return all
}

func (s Subject) actionCommand(action waves.Action, short string) *cobra.Command {
	var request waves.ActionRequest
	c := cli.Command(string(action), short, cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, names []string) error {
		request.Selector.Nodes = append(request.Selector.Nodes, names...)
		if s.Send != nil && !cli.IsDryRun(c) {
			if handled, err := s.Send(c, nodes, action, request.Selector); handled {
				return err
			}
		}
		r, err := post(c, nodes, string(s.Kind)+"/"+string(action), request)
		switch {
		case err != nil:
			return err
		case cli.IsDryRun(c):
			return showDryRun(c, r)
		case r.State == waves.None:
			return output.Show(c, r, func(out *output.Printer) { out.Line("canceled the %s; restarting nodes finish", s.Kind) })
		}
		return s.Follow(c, nodes)
	})
	cli.AddDryRunFlag(cli.AddWaitFlag(c, true))
	switch action {
	case waves.Resume:
		c.Aliases = []string{"retry"}
		fallthrough
	case waves.Skip:
		c.Use, c.Args = c.Use+" [NODE...]", cobra.ArbitraryArgs
		cli.AddSelectorFlags(c, &request.Selector)
	case waves.Promote:
		c.Flags().BoolVar(&request.Force, "force", false, "do so even if the current wave has not finished")
	}
	return c
}

// List returns the rollouts of all kinds.
func List(c *cobra.Command, nodes *client.Client) (all []waves.Rollout, err error) {
	err = nodes.GetJSON(c.Context(), waves.Path, &all)
	if e, ok := errors.AsType[*client.StatusError](err); ok && e.Code == http.StatusNotFound {
		err = errors.New("the leader or the contacted node runs a release without this command or flag: upgrade it first")
	}
	return all, err
}

func post(c *cobra.Command, nodes *client.Client, path string, body any) (r waves.Rollout, err error) {
	if _, err := List(c, nodes); err != nil { // an earlier release would reject a dry run with a misleading message
		return r, err
	}
	if cli.IsDryRun(c) {
		path += "?dryRun=true"
	}
	err = nodes.SendJSON(c.Context(), http.MethodPost, waves.Path+"/"+path, body, &r)
	return r, err
}

func showDryRun(c *cobra.Command, r waves.Rollout) error {
	output.Notef(c, "This is a dry run. The result would be:")
	return reportOf(r).Show(c)
}

func reportOf(r waves.Rollout) Report {
	return Report{r, r, func(out *output.Printer, brief bool) {
		if out.Line("%s", Summarize(r)); brief || len(r.Nodes) == 0 {
			return
		}
		var rows [][]string
		for _, n := range r.Nodes {
			reason, _, _ := strings.Cut(n.Reason, "\n")
			rows = append(rows, []string{n.Name, string(n.State), reason})
		}
		out.Table([]string{"NODE", "STATE", "REASON"}, rows)
	}}
}

// Summarize describes a rollout in one line.
func Summarize(r waves.Rollout) string {
	if r.State == waves.None {
		return "there is no " + string(r.Kind)
	}
	text := fmt.Sprintf("%s: %s (%d of %d done", r.Target, r.State, len(r.Names(waves.Done, waves.Current)), len(r.Nodes))
	for _, state := range []waves.State{waves.Failed, waves.Skipped, waves.Unsupported, waves.Offline} {
		if n := len(r.Names(state)); n > 0 {
			text += fmt.Sprintf(", %d %s", n, state)
		}
	}
	return text + ")"
}
