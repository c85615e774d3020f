package rollouts

import (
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

// kinds is the first argument of the subcommands.
const kinds = "upgrade|settings|restart|reboot"

// subjects holds each kind of rollout.
type subjects map[string]Subject

// Command returns `muster rollout`, given the subjects of upgrades and settings.
func Command(upgrade, settings Subject) *cobra.Command {
	all := subjects{}
	for _, s := range []Subject{upgrade, settings, restartSubject(waves.Restart), restartSubject(waves.Reboot)} {
		all[string(s.Kind)] = s
	}
	c := &cobra.Command{
		Use: "rollout", Short: "Follow, pause, resume and undo upgrades and other changes in waves",
		Long: `Controls the rollouts that "muster upgrade", "muster node settings set", "muster node restart" and
"muster node reboot" start. A cluster has at most one of each kind.

pause, resume and promote also apply to the update of a service. For its progress, see "muster service show".
To undo it, use "muster service rollback".`,
		Example: `  muster rollout status
  muster rollout skip upgrade shop7
  muster rollout promote /shop/web`,
	}
	status := cli.Command("status ["+kinds+"]", "List the rollouts, or show the progress of each node",
		cobra.MatchAll(cobra.MaximumNArgs(1), all.checkKind), all.showStatus)
	c.AddCommand(cli.AddWaitFlag(status, false),
		all.actionCommand(waves.Pause, "Restart no further nodes for now"),
		all.actionCommand(waves.Resume, "Continue the rollout, and retry failed nodes or selected skipped ones"),
		all.actionCommand(waves.Promote, "Start the next wave"),
		all.actionCommand(waves.Skip, "Continue the rollout without some nodes"),
		all.actionCommand(waves.Cancel, "Stop the rollout, and leave all nodes as they are"),
		all.actionCommand(waves.Rollback, "Return the nodes to their previous binaries or settings"))
	return c
}

func (all subjects) checkKind(c *cobra.Command, args []string) error {
	if len(args) == 0 && c.Name() == "status" && !cli.Waits(c) || len(args) > 0 && all[args[0]].Load != nil {
		return nil
	}
	return fmt.Errorf("expecting one of %s: see `muster rollout --help`", kinds)
}

func (all subjects) showStatus(c *cobra.Command, nodes *client.Client, args []string) error {
	if len(args) > 0 {
		return all[args[0]].showOrFollow(c, nodes, cli.Waits(c))
	}
	list, err := List(c, nodes)
	if err != nil {
		return err
	}
	return output.Show(c, list, func(out *output.Printer) {
		var rows [][]string
		for _, r := range list {
			progress := Summarize(r)
			if r.State == waves.None {
				progress = "none"
			}
			rows = append(rows, []string{string(r.Kind), progress})
		}
		out.Table([]string{"KIND", "PROGRESS"}, rows)
	})
}

func (all subjects) actionCommand(action waves.Action, short string) *cobra.Command {
	var request waves.ActionRequest
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s := all[args[0]]
		request.Selector.Nodes = append(request.Selector.Nodes, args[1:]...)
		if s.Send != nil && !cli.IsDryRun(c) {
			if handled, err := s.Send(c, nodes, action, request.Selector); handled {
				return err
			}
		}
		return s.post(c, nodes, "/"+string(action), request)
	}
	c := cli.Command(string(action)+" "+kinds, short, cobra.MatchAll(all.checkKind, cobra.ExactArgs(1)), run)
	switch cli.AddDryRunFlag(cli.AddWaitFlag(c, true)); action {
	case waves.Resume:
		c.Aliases = []string{"retry"}
		fallthrough
	case waves.Skip:
		c.Use, c.Args = c.Use+" [NODE...]", all.checkKind
		cli.AddSelectorFlags(c, &request.Selector)
	case waves.Promote:
		c.Flags().BoolVar(&request.Force, "force", false, "do so even if the current wave has not finished")
	}
	return c
}

// List returns the rollouts of all kinds.
func List(c *cobra.Command, nodes *client.Client) (all []waves.Rollout, err error) {
	err = nodes.GetJSON(c.Context(), waves.Path, &all)
	return all, cli.ExplainOlderRelease(err, "this command or flag")
}

// post starts or controls the rollout, and follows it.
func (s Subject) post(c *cobra.Command, nodes *client.Client, path string, body any) error {
	if _, err := List(c, nodes); err != nil { // an earlier release would reject a dry run with a misleading message
		return err
	}
	if cli.IsDryRun(c) {
		path += "?dryRun=true"
	}
	var r waves.Rollout
	switch err := nodes.SendJSON(c.Context(), http.MethodPost, waves.Path+"/"+string(s.Kind)+path, body, &r); {
	case err != nil:
		return err
	case cli.IsDryRun(c):
		output.Notef(c, "This is a dry run. The result would be:")
		return reportOf(r).Show(c)
	case r.State == waves.None:
		return output.Result(c, r, "canceled the %s; restarting nodes finish", s.Kind)
	}
	return s.Follow(c, nodes)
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
