package compose

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
)

func startCommand(files *projectFiles) *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s, err := newSelection(c, nodes, files, args)
		if err != nil {
			return err
		}
		if len(s.deployed().names()) < max(len(slices.Compact(slices.Sorted(slices.Values(args)))), 1) {
			return fmt.Errorf("the project %s has no such containers to start: run `muster compose up`", s.project)
		}
		s.extend(func(selected, other string) bool { return s.dependencies(selected)[other].Condition != "" })
		return s.start(projects.Start, args, nil)
	}
	c := cli.ServiceCommand("start [SERVICE…]", "Start services that are stopped or have exited", cobra.ArbitraryArgs, run)
	c.Long = `Starts the services and their dependencies in the order of depends_on, as they were deployed. A job runs only
if it is named.`
	c.Example = `  muster compose start web`
	return c
}

func restartCommand(files *projectFiles) *cobra.Command {
	var timeout stopTimeout
	var noDeps bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s, err := newSelection(c, nodes, files, args)
		if err != nil {
			return err
		}
		s.extend(func(selected, other string) bool { return !noDeps && s.dependencies(other)[selected].Restart })
		if err := checkRestartsInPlace(s.deployed()); err != nil {
			return err
		}
		if err := s.deployed().checkKeepsFiles(); err != nil {
			return err
		}
		if !resolve.Selectors(c).IsZero() {
			return s.restartSelected(args, timeout)
		}
		return s.start(projects.Restart, args, timeout.seconds)
	}
	c := cli.ServiceCommand("restart [SERVICE…]", "Restart services as they were deployed", cobra.ArbitraryArgs, run)
	c.Long = `Restarts all containers of each service together, in the order of depends_on. A job runs only if it is named.
The containers of services keep their files. With a selector such as --node, they restart one at a time.

To apply changes to the file, use "muster compose up". For a rolling restart, use "muster service restart".`
	c.Example = `  muster compose restart web`
	timeout.add(c, "timeout")
	c.Flags().BoolVar(&noDeps, "no-deps", false, "do not restart the services whose depends_on has restart: true")
	resolve.AddSelectors(c)
	return c
}

// restartSelected restarts the containers on the nodes that the selectors match.
func (s *selection) restartSelected(names []string, timeout stopTimeout) error {
	if timeout.seconds != nil || len(s.deployed().named(names).jobs) > 0 {
		return errors.New("a selector applies only to services, and cannot be combined with --timeout")
	}
	var ordered []*marathon.App
	d := &deployed{services: s.deployed().services}
	labels := func(id string) map[string]string { return d.service(id).Labels }
	for _, group := range slices.Backward(projects.DependentsFirst(sortedKeys(d.summary()), labels)) {
		for _, id := range group {
			ordered = append(ordered, d.service(id))
		}
	}
	return serviceclient.RestartInstances(s.cmd, s.nodes, cmp.Or(strings.Join(names, ", "), "the project"), ordered...)
}

// start has the leader start or restart the selected services, and then the named jobs.
func (s *selection) start(kind projects.OperationKind, named []string, timeout *int) error {
	// Without the file, the conditions are unknown, and the dependents may not need a service to be healthy.
	cmd := projects.Command{Timeout: timeout, IgnoreUnhealthy: s.file == nil}
	for _, name := range s.names {
		for other, need := range s.dependencies(name) {
			if need.Condition == types.ServiceConditionHealthy {
				cmd.Healthy = append(cmd.Healthy, other)
			}
		}
	}

	d := &deployed{services: s.deployed().services, jobs: s.deployed().named(named).jobs}
	for _, j := range d.jobs {
		if len(j.ActiveRuns) == 0 || kind == projects.Restart {
			warnOfRerun(s.cmd, j)
		}
	}
	if _, err := executeCommand(s.cmd, s.nodes, s.project, kind, d, cmd); err != nil {
		return err
	}

	if err := s.refresh(); err != nil {
		return err
	}
	for _, a := range d.services {
		warnIfMoved(s.cmd, a, s.all.service(a.ID))
	}
	return nil
}
