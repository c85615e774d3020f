package compose

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
)

func historyCommand(files *projectFiles) *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, _ []string) error {
		project, err := files.projectName(c, nodes)
		if err != nil {
			return err
		}
		status := &projects.Status{}
		if err := nodes.GetJSON(c.Context(), projectPath(project, ""), status); err != nil {
			return err
		}
		if len(status.Releases) == 0 {
			return fmt.Errorf("the project %s is not deployed", project)
		}
		return output.Show(c, status, func(out *output.Printer) { printHistory(out, status) })
	}
	c := cli.ServiceCommand("history", "List a project's releases", cobra.NoArgs, run)
	c.Long = fmt.Sprintf(`Lists the last %d releases with their authors and results, and the progress of an unfinished one.
With --project-name, it needs no Compose file.`, projects.KeptReleases)
	c.Example = `  muster compose -p shop history`
	return c
}

func printHistory(out *output.Printer, status *projects.Status) {
	var rows [][]string
	for _, r := range status.Releases {
		state := string(r.State)
		if r.Number == status.Current {
			state = "current"
		}
		rows = append(rows, []string{
			strconv.Itoa(r.Number), output.Since(r.Time), cmp.Or(r.Author, "-"), state,
			cmp.Or(output.JoinTruncated(r.Changes, ", "), "-"), cmp.Or(describeRelease(r), "-"),
		})
	}
	out.Table([]string{"RELEASE", "AGE", "AUTHOR", "STATE", "CHANGES", "DESCRIPTION"}, rows)

	if op := status.Deployment; op != nil && op.State.IsActive() {
		out.Line("")
		for _, s := range op.Steps {
			out.Line("%s: %s", s.Name, cmp.Or(s.Status, "waiting"))
		}
	}
	if status.Problem != "" {
		out.Line("\n%s", status.Problem)
	}
}

func describeRelease(r projects.Release) string {
	var parts []string
	if r.Adopted {
		parts = append(parts, "deployed before its history began")
	}
	if r.RollbackTo != 0 {
		parts = append(parts, fmt.Sprintf("rollback to %d", r.RollbackTo))
	}
	if r.Message != "" {
		parts = append(parts, r.Message)
	}
	if r.Failure != nil {
		parts = append(parts, r.Failure.String())
	}
	return strings.Join(parts, "; ")
}

func parseRelease(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("got the release %q, expected a number from `muster compose history`", text)
	}
	return int(n), nil
}

func diffCommand(files *projectFiles) *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		query := url.Values{}
		for i, text := range args {
			if _, err := parseRelease(text); err != nil {
				return err
			}
			query.Set([]string{"from", "to"}[i], text)
		}
		project, err := files.projectName(c, nodes)
		if err != nil {
			return err
		}

		var diff projects.Diff
		if err := nodes.GetJSON(c.Context(), projectPath(project, "diff")+"?"+query.Encode(), &diff); err != nil {
			return err
		}
		return output.Show(c, diff, func(out *output.Printer) { printDiff(out, diff) })
	}
	c := cli.ServiceCommand("diff [FROM [TO]]", "Show the differences between releases", cobra.MaximumNArgs(2), run)
	c.Long = `Without arguments, shows what the latest release has changed. With FROM, compares that release with what is
deployed now, which includes changes made by other commands. Secrets and configs are shown by their versions.
To compare the Compose file with the cluster, use "muster compose up --dry-run".`
	c.Example = `  muster compose diff
  muster compose -p shop diff 3 5`
	return c
}

func printDiff(out *output.Printer, diff projects.Diff) {
	from, to := "nothing", "what is deployed now"
	if diff.From != 0 {
		from = fmt.Sprint("release ", diff.From)
	}
	if diff.To != 0 {
		to = fmt.Sprint("release ", diff.To)
	}
	out.Line("From %s to %s:", from, to)

	for _, change := range diff.Changes {
		switch {
		case change.Before == nil:
			out.Line("+ %s (new)", change.Name)
		case change.After == nil:
			out.Line("- %s (removed)", change.Name)
		default:
			out.Line("~ %s", change.Name)
			preview.PrintDiff(out, "", change.Before, change.After)
		}
	}
	if len(diff.Changes) == 0 {
		out.Line("no changes")
	}
}

func rollbackCommand(files *projectFiles) *cobra.Command {
	var request projects.RollbackRequest
	run := func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
		if len(args) > 0 {
			if request.Release, err = parseRelease(args[0]); err != nil {
				return err
			}
		}
		project, err := files.projectName(c, nodes)
		if err != nil {
			return err
		}

		path := projectPath(project, string(projects.Rollback))
		if cli.IsDryRun(c) {
			var p plan
			if err := nodes.SendJSON(c.Context(), http.MethodPost, path+"?dryRun=true", request, &p.Plan); err != nil {
				return err
			}
			return p.show(c)
		}

		var started projectapi.Started
		if err := nodes.SendJSON(c.Context(), http.MethodPost, path, request, &started); err != nil {
			return err
		}
		if !cli.Waits(c) {
			return showSubmitted(c, started)
		}
		return followRollback(c, nodes, started)
	}
	c := cli.ServiceCommand("rollback [RELEASE]", "Return a project to an earlier release", cobra.MaximumNArgs(1), run)
	c.Long = `Makes a new release with the services, images, secrets and configs of an earlier one, by default the last one that
has succeeded before the latest. It removes services that were added since. It changes no data, and runs no one-time job.
With --project-name, it needs no Compose file.`
	c.Example = `  muster compose rollback
  muster compose -p shop rollback 3 -m "The new checkout loses orders"`
	c.Flags().BoolVar(&request.Force, "force", false, "start older images even on volumes that newer ones have served from")
	addMessageFlag(c, &request.Message)
	cli.AddDryRunFlag(c)
	return cli.AddWaitFlag(c, true)
}

func followRollback(c *cobra.Command, nodes *client.Client, started projectapi.Started) error {
	progress := &follower{cmd: c, nodes: nodes}
	if err := progress.follow(c.Context(), started); err != nil {
		return err
	}
	for _, r := range progress.project.Releases {
		if r.Number == progress.op.Release {
			return output.Result(c, r, "release %d restores release %d", r.Number, r.RollbackTo)
		}
	}
	return output.Result(c, progress.op, "the project already matches that release")
}

func cancelCommand(files *projectFiles) *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, _ []string) error {
		project, err := files.projectName(c, nodes)
		if err != nil {
			return err
		}
		var started projectapi.Started
		if err := nodes.SendJSON(c.Context(), http.MethodPost, projectPath(project, "cancel"), nil, &started); err != nil {
			return err
		}
		if !cli.Waits(c) {
			op := started.Project.Operation(started.Operation)
			return output.Result(c, op, "release %d is being canceled", op.Release)
		}

		progress := &follower{cmd: c, nodes: nodes}
		err = progress.follow(c.Context(), started)
		op := progress.op
		hasEnded := op.State == projects.Undone || op.State == projects.Failed
		if !hasEnded || (op.State == projects.Undone && progress.project.Problem != "") {
			return err
		}
		return output.Show(c, op, func(out *output.Printer) {
			for line := range strings.Lines(op.Failure.String() + progress.describeOutcome()) {
				out.Line("%s", strings.TrimSuffix(line, "\n"))
			}
		})
	}
	c := cli.ServiceCommand("cancel", "Stop the release in progress, and undo it", cobra.NoArgs, run)
	c.Long = `Returns the services that the release has changed to the last good release. A one-time job that has started is not
interrupted. A project's first release is only stopped. The command fails if a service cannot be restored.`
	c.Example = `  muster compose -p shop cancel`
	return cli.AddWaitFlag(c, true)
}
