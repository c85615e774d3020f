package tasks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/api/taskfilter"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func frameworkListCommand() *cobra.Command {
	var all bool
	c := cli.QueryCommand("list", "List frameworks", func(c *cobra.Command, nodes *client.Client) error {
		r, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
		if err != nil {
			return err
		}
		return output.ShowMessage(c, r.GetGetFrameworks(), func(out *output.Printer) {
			list, done := r.GetGetFrameworks().GetFrameworks(), r.GetGetFrameworks().GetCompletedFrameworks()
			if all {
				list = slices.Concat(list, done)
			}
			var rows [][]string
			for _, f := range list {
				info := f.GetFrameworkInfo()
				rows = append(rows, []string{
					info.GetId().GetValue(), info.GetName(), frameworkState(f), strings.Join(frameworkRoles(info), ","),
					output.FormatResources(f.GetAllocatedResources()), output.FormatResources(f.GetOfferedResources()),
				})
			}
			out.SetOptionalColumns("OFFERED", "ROLES")
			out.Table([]string{"FRAMEWORK", "NAME", "STATE", "ROLES", "ALLOCATED", "OFFERED"}, rows)
			if len(done) > 0 && !all {
				out.Line("\n%d completed: muster framework list --all", len(done))
			}
		})
	})
	c.Long = `Shows the state and roles of each framework, and the resources that it has been allocated and
offered.`
	c.Example = `  muster framework list
  muster framework list --all`
	c.Flags().BoolVarP(&all, "all", "a", false, "include completed frameworks")
	return c
}

func frameworkShowCommand() *cobra.Command {
	c := cli.Command("show FRAMEWORK", "Show a framework by ID, ID prefix or suffix, or name", cli.ExactlyOneArg("FRAMEWORK"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			f, err := getFramework(c, nodes, args[0], true)
			if err != nil {
				return err
			}
			tasks, _, err := taskclient.Select(c.Context(), nodes, taskfilter.Filter{
				Frameworks:    []string{f.GetFrameworkInfo().GetId().GetValue()},
				OmitCompleted: f.GetUnregisteredTime() == nil,
			})
			if err != nil {
				return err
			}
			return output.ShowMessage(c, f, func(out *output.Printer) { printFramework(out, f, tasks) })
		})
	c.Long = `Shows the framework with its tasks. To find out why it gets no offers, use
"muster framework explain".`
	c.Example = `  muster framework show spark`
	return c
}

func printFramework(out *output.Printer, f *master.Response_GetFrameworks_Framework, tasks *master.Response_GetTasks) {
	info := f.GetFrameworkInfo()
	var capabilities []string
	for _, c := range info.GetCapabilities() {
		capabilities = append(capabilities, c.GetType().String())
	}
	rows := [][]string{
		{"id", info.GetId().GetValue()},
		{"name", info.GetName()},
		{"state", frameworkState(f)},
		{"roles", strings.Join(frameworkRoles(info), ", ")},
		{"user", info.GetUser()},
		{"principal", info.GetPrincipal()},
		{"failover timeout", (time.Duration(info.GetFailoverTimeout()*1000) * time.Millisecond).String()},
		{"capabilities", strings.Join(capabilities, ", ")},
		{"web UI", info.GetWebuiUrl()},
		{"allocated", output.FormatResources(f.GetAllocatedResources())},
		{"offered", output.FormatResources(f.GetOfferedResources())},
	}
	for _, t := range []struct {
		what string
		at   *mesos.TimeInfo
	}{{"registered", f.GetRegisteredTime()}, {"reregistered", f.GetReregisteredTime()}, {"ended", f.GetUnregisteredTime()}} {
		if t.at.GetNanoseconds() > 0 {
			rows = append(rows, []string{t.what, time.Unix(0, t.at.GetNanoseconds()).Local().Format(time.DateTime)})
		}
	}
	rows = slices.DeleteFunc(rows, func(r []string) bool { return r[1] == "" })
	out.Columns(rows)
	if f.GetUnregisteredTime() == nil && !f.GetConnected() {
		out.Line("\nThe scheduler is disconnected. Its tasks keep running until the failover timeout expires. To kill them now, run `muster framework rm %s`.", info.GetId().GetValue())
	}
	rows = nil
	list := slices.Concat(tasks.GetTasks(), tasks.GetUnreachableTasks())
	if f.GetUnregisteredTime() != nil {
		list = append(list, tasks.GetCompletedTasks()...)
	}
	for _, t := range list {
		if t.GetFrameworkId().GetValue() == info.GetId().GetValue() {
			rows = append(rows, []string{t.GetTaskId().GetValue(), taskState(t), output.FormatResources(t.GetResources()), lastTime(t), statusMessage(t)})
		}
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"TASK", "STATE", "RESOURCES", "SINCE", "REASON"}, rows)
	}
	rows = nil
	for _, o := range f.GetOffers() {
		rows = append(rows, []string{o.GetId().GetValue(), o.GetAllocationInfo().GetRole(), o.GetHostname(), output.FormatResources(o.GetResources())})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"OFFER", "ROLE", "HOST", "RESOURCES"}, rows)
	}
}

func frameworkRemoveCommand() *cobra.Command {
	c := cli.Command("rm FRAMEWORK", "Remove a framework and kill all its tasks; its ID cannot be reused", cli.ExactlyOneArg("FRAMEWORK"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			f, err := getFramework(c, nodes, args[0], false)
			if err != nil {
				return err
			}
			id := f.GetFrameworkInfo().GetId()
			err = cli.Approve(c, func() ([]string, error) {
				isOwn := func(t *mesos.Task) bool { return t.GetFrameworkId().GetValue() == id.GetValue() }
				return []string{
					fmt.Sprintf("permanently remove the framework %s (%s)", id.GetValue(), f.GetFrameworkInfo().GetName()),
					"kill " + taskclient.DescribeTasks(c.Context(), nodes, isOwn),
				}, nil
			})
			if err != nil {
				return err
			}

			if _, err := nodes.Master(c.Context(), &master.Call{
				Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{FrameworkId: id},
			}); err != nil {
				return err
			}
			return output.Result(c, map[string]string{"framework_id": id.GetValue()},
				"Framework %s (%s) was torn down.", id.GetValue(), f.GetFrameworkInfo().GetName())
		})
	c.Long = `This is the Mesos call TEARDOWN. The scheduler can subscribe again only as a new framework.`
	c.Example = `  muster framework rm spark`
	return cli.MarkDestructive(c)
}

func frameworkState(f *master.Response_GetFrameworks_Framework) string {
	switch {
	case f.GetUnregisteredTime() != nil:
		return "completed"
	case f.GetRecovered():
		return resolve.AwaitedLabel
	case !f.GetConnected():
		return "disconnected"
	case !f.GetActive():
		return "inactive"
	}
	return "connected"
}

func frameworkRoles(info *mesos.FrameworkInfo) []string {
	if len(info.GetRoles()) > 0 {
		return info.GetRoles()
	}
	return []string{info.GetRole()}
}

// getFramework reads the frameworks, and returns the one that text selects.
func getFramework(
	c *cobra.Command, nodes *client.Client, text string, completed bool,
) (*master.Response_GetFrameworks_Framework, error) {
	r, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
	if err != nil {
		return nil, err
	}
	return taskclient.FindFramework(r.GetGetFrameworks(), text, completed)
}
