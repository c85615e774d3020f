package instances

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/api/logsource"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
)

func logsCommand() *cobra.Command {
	o := logs.Options{Layout: logs.Interleaved}
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if o.Access {
			return printAccessLog(c, nodes, o, args[0])
		}
		l := serviceLogs{Printer: logs.NewPrinter(c, nodes, o), cmd: c, nodes: nodes}
		err := l.begin(args[0])
		if cli.HasStatus(err, http.StatusNotFound) {
			return l.printDeleted(args[0], err)
		}
		if err != nil {
			return err
		}
		if o.Follow {
			return l.follow()
		}
		return l.printOnce()
	}
	c := cli.ServiceCommand("logs SERVICE", "Print or search a service's output", cli.ExactlyOneArg("SERVICE"), run)
	c.Long = `Prints the standard output and standard error of every task in a period, including tasks that have crashed or
were replaced. The period begins with the service's current version, unless you pass --since, --until or --grep.
The output of a deleted service stays readable for as long as its sandboxes exist.

It warns about output that is unavailable, and exits with 1 if an instance or a selected node is offline.

With --access, it prints the requests for the service from all ingress nodes, merged by time. --tail then counts the
lines of all nodes together, and the selectors choose among the ingress nodes.`
	c.Example = `  muster service logs shop/api --since 24h --grep 'order 4711'
  muster service logs retail/till --in-pool shops --grep 'printer|scanner'
  muster service logs shop/web --access --since 1h --grep status=5`
	o.AddFlags(c)
	o.AddAccessFlag(c)
	resolve.AddSelectors(c)
	return c
}

func printAccessLog(c *cobra.Command, nodes *client.Client, o logs.Options, id string) error {
	app, err := serviceclient.GetApp(c, nodes, id)
	if err != nil {
		return err
	}
	p := logs.NewPrinter(c, nodes, o)
	if !logs.HasAccessLog(app.Expose) {
		p.Notef("%s has no HTTP route with an access log, so its new requests are not logged", app.ID)
	}
	return p.PrintAccess(app.ID)
}

// serviceLogs prints the output of a service's tasks.
type serviceLogs struct {
	*logs.Printer
	selection
	cmd   *cobra.Command
	nodes *client.Client

	history     logs.History
	listed      time.Time          // when history was requested
	from        time.Time          // replaced tasks that started earlier are omitted
	formerNodes *resolve.Selection // also has the selected nodes that the service has left; may be nil
}

// begin finds the service, its tasks and the period.
func (l *serviceLogs) begin(id string) (err error) {
	if err := l.refresh(id, time.Time{}); err != nil {
		return err
	}

	if l.history.AllVersions {
		l.Warn(l.history.Gaps...)
	} else {
		l.from, _ = time.Parse(time.RFC3339, l.app.VersionInfo.LastConfigChange) // the zero time omits no task
	}

	byLocation := l.Filtered && !l.cmd.Flags().Changed("health")
	isElsewhere := func(t logsource.Task) bool { return !t.Ended.IsZero() && !l.Includes(t.Agent) }
	if byLocation && slices.ContainsFunc(l.history.Tasks, isElsewhere) {
		l.formerNodes, err = resolve.SelectOfService(l.cmd, l.nodes, "")
		if err != nil {
			return err
		}
		if !l.formerNodes.Misses() && slices.ContainsFunc(l.history.Tasks, l.covers) {
			return nil
		}
	}
	return l.check(l.cmd)
}

// refresh reads the service and the tasks that have run since a time.
func (l *serviceLogs) refresh(id string, since time.Time) error {
	began := time.Now()
	next, err := selectNodes(l.cmd, l.nodes, id)
	if err != nil {
		return err
	}
	history, err := l.History(logsource.Query{Service: next.app.ID, Since: since})
	if err != nil {
		return err
	}

	l.selection = next
	l.history = history
	l.listed = began
	return nil
}

// printOnce prints the output that the selected tasks have written so far.
func (l *serviceLogs) printOnce() error {
	var missing []string
	if offline := l.offlineNodes(); len(offline) > 0 {
		if l.Filtered || l.history.AllVersions || slices.ContainsFunc(resolve.AgentsOf(l.app), l.IsOffline) {
			missing = append(missing, describeOffline(offline))
		} else {
			l.Warn(describeOffline(offline))
		}
	}

	sources := l.sources()
	if err := l.Print(sources...); err != nil {
		return err
	}
	if len(l.Failures()) == 0 && missing == nil && !l.HasOutput() {
		l.Notef("%s", l.explainNoOutput(len(sources)))
	}
	l.noteFailedTasks(sources)

	isOmitted := func(t logsource.Task) bool { return !t.Ended.IsZero() && t.Started.Before(l.from) }
	mayExpectMore := !l.HasOutput() || l.Grep != nil || output.IsTerminal(l.cmd.OutOrStdout())
	if at := slices.IndexFunc(l.history.Tasks, isOmitted); at >= 0 && mayExpectMore {
		hours := int(time.Since(l.history.Tasks[at].Started).Hours()) + 1
		l.Notef("add --since %dh to include earlier tasks", hours)
	}
	return l.Incomplete(missing...)
}

// printDeleted prints the output of a service that no longer exists. It returns notFound if no task of it is known.
func (l *serviceLogs) printDeleted(id string, notFound error) (err error) {
	l.history, err = l.History(logsource.Query{Service: id})
	if err != nil || len(l.history.Tasks) == 0 {
		return notFound
	}
	l.app = &marathon.App{App: &definition.App{ID: "/" + strings.Trim(id, "/")}}
	l.Selection, err = resolve.Select(l.cmd, l.nodes)
	if err != nil {
		return err
	}

	byStart := func(a, b logsource.Task) int { return a.Started.Compare(b.Started) }
	lastStart := slices.MaxFunc(l.history.Tasks, byStart).Started
	var sources []logs.Source
	var agents []string
	for _, t := range l.history.Tasks {
		agents = append(agents, t.Agent)
		if !l.covers(t) {
			continue
		}
		s := l.replacedSource(t)
		s.Replaced = s.Done && t.Ended.Before(lastStart) // the others ran at the same time, so each has its own tail
		if len(l.history.Tasks) == 1 {
			s.Prefix = ""
		}
		if t.Offline {
			s.Err = logs.ErrOffline
			s.Optional = false
		}
		sources = append(sources, s)
	}
	if err := l.Check(l.app.ID, agents); err != nil {
		return err
	}

	l.Notef("%s has been deleted; this is the output of its tasks", l.app.ID)
	l.Warn(l.history.Gaps...)
	if err := l.Print(sources...); err != nil {
		return err
	}
	return l.Incomplete()
}

// noteFailedTasks keeps the errors of replaced tasks from being mistaken for those of the running ones.
func (l *serviceLogs) noteFailedTasks(sources []logs.Source) {
	replaced := map[string]bool{}
	for _, s := range sources {
		replaced[s.Task] = s.Replaced
	}
	failed := 0
	for _, t := range l.history.Tasks {
		if replaced[t.ID] && t.State == "failed" {
			failed++
		}
	}

	if failed > 0 && l.HasOutput() && l.Grep == nil && l.Tail == nil {
		l.Notef("this includes the output of %s: see `muster task list %s --all`",
			output.Count(failed, "failed task"), l.app.ID)
	}
}

func (l *serviceLogs) explainNoOutput(sources int) string {
	switch {
	case sources == 0 && l.HasPeriod():
		return fmt.Sprintf("%s has no tasks in this period", l.app.ID)
	case sources == 0 && l.Filtered:
		return fmt.Sprintf("no instance has started on these nodes: `muster service show %s` shows why", l.app.ID)
	case sources == 0:
		return fmt.Sprintf("%s has no instances", l.app.ID)
	case !l.Stderr:
		return fmt.Sprintf("found no output of %s", l.app.ID)
	}
	return fmt.Sprintf("the instances of %s have written nothing to %s", l.app.ID, l.Stream())
}

// follow prints the output of current and future tasks until the user interrupts it or the service is deleted.
func (l *serviceLogs) follow() error {
	// Later lists omit old tasks. They overlap, because a node may report the end of a task late.
	const overlap = 10 * time.Minute

	l.TaskPrefixes = []string{logsource.Query{Service: l.app.ID}.TaskPrefix()}
	var known []string // offline nodes
	first := true
	return l.Run(func() ([]logs.Source, bool, error) {
		if !first {
			err := l.refresh(l.app.ID, l.listed.Add(-overlap))
			if cli.HasStatus(err, http.StatusNotFound) {
				return nil, false, nil
			}
			if err != nil {
				return nil, false, err
			}
		}
		first = false

		added := slices.DeleteFunc(l.offlineNodes(), func(name string) bool { return slices.Contains(known, name) })
		known = l.offlineNodes()
		if len(added) > 0 {
			l.Notef("warning: %s", describeOffline(added))
		}
		return l.sources(), true, nil
	})
}

// offlineNodes returns the sorted names of the selected nodes that are offline.
func (l *serviceLogs) offlineNodes() (names []string) {
	agents := resolve.AgentsOf(l.app)
	for _, r := range l.Rows {
		agents = append(agents, r.Agent)
	}
	for _, agent := range agents {
		if l.Includes(agent) && l.IsOffline(agent) {
			names = append(names, l.NodeName(agent, agent))
		}
	}
	for _, t := range l.history.Tasks {
		if l.covers(t) && (t.Offline || l.IsOffline(t.Agent)) {
			names = append(names, l.NodeName(t.Agent, t.Node))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func describeOffline(names []string) string {
	return fmt.Sprintf("skipped %s (%s)", output.Count(len(names), "offline node"), output.JoinTruncated(names, ", "))
}
