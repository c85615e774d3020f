package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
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
		return s.start(args, false)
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
		first := &deployed{jobs: s.deployed().named(args).jobs}
		if timeout != "" { // only a service without instances can have another grace period
			first.services = s.deployed().services
		}
		if err := stop(c, nodes, first, timeout, suspended); err != nil {
			return fmt.Errorf("%w\n`muster compose start` starts the services that have been stopped", err)
		}
		return s.start(args, true)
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
	if timeout != "" || len(s.deployed().named(names).jobs) > 0 {
		return errors.New("a selector applies only to services, and cannot be combined with --timeout")
	}
	var ordered []*marathon.App
	for _, group := range slices.Backward((&deployed{services: s.deployed().services}).stopOrder()) {
		ordered = append(ordered, group.services...)
	}
	return serviceclient.RestartInstances(s.cmd, s.nodes, cmp.Or(strings.Join(names, ", "), "the project"), ordered...)
}

// start starts the selected services, and then the named jobs. If replace is set, it also replaces running containers.
func (s *selection) start(jobs []string, replace bool) error {
	if err := s.refresh(); err != nil {
		return err
	}
	for _, group := range slices.Backward((&deployed{services: s.deployed().services}).stopOrder()) {
		for _, a := range group.services {
			if err := s.startService(a, replace); err != nil {
				return err
			}
		}
		for _, a := range group.services {
			if err := s.awaitStarted(a, replace); err != nil {
				return err
			}
			warnIfMoved(s.cmd, a, s.all.service(a.ID))
		}
		group.report(s.cmd, "started")
	}
	for _, j := range s.deployed().named(jobs).jobs {
		if len(j.ActiveRuns) > 0 && !replace {
			continue
		}
		warnOfRerun(s.cmd, j)
		if err := startJob(s.cmd.Context(), s.nodes, j.ID); err != nil {
			return err
		}
	}
	return nil
}

func (s *selection) startService(a *marathon.App, replace bool) error {
	ctx := s.cmd.Context()
	switch suspension, stopped := suspensionOf(a); {
	case a.Labels[replacedLabel] != "":
		return fmt.Errorf("%s has the definition of an unfinished `muster compose run`: use `muster compose up`", a.ID)
	case stopped:
		if _, err := putServices(ctx, s.nodes, suspension.resume(a)); err != nil {
			return err
		}
	case replace:
		if err := s.nodes.SendJSON(ctx, http.MethodDelete, "/v2/apps"+a.ID+"/tasks", nil, nil); err != nil {
			return err
		}
	}
	return startMissing(ctx, s.nodes, a)
}

// startMissing starts the containers that wait for a restart, and any exited ones if a lists some. Unlike the restart
// endpoint, it leaves the others running and applies no new image, so all containers keep their files.
func startMissing(ctx context.Context, nodes *client.Client, a *marathon.App) error {
	if len(a.Exited) == 0 && a.LastFailure == nil && a.Running >= a.Instances {
		return nil
	}
	err := nodes.SendJSON(ctx, http.MethodDelete, fmt.Sprintf("/v2/queue%s/delay?exited=%t", a.ID, len(a.Exited) > 0), nil, nil)
	if cli.HasStatus(err, http.StatusNotFound) { // none is missing
		return nil
	}
	return err
}

// newStartStep returns the step that follows a deployed service until it meets a condition.
func newStartStep(a *marathon.App, condition string) *step {
	s := &step{Unit: &translate.Unit{Kind: translate.Service}, unhealthySince: map[string]time.Time{}}
	s.needsAllUntil = time.Now().Add(startGrace)
	if a.LastFailure != nil {
		s.lastFailure = a.LastFailure.TaskID
	}
	if condition == types.ServiceConditionHealthy && a.KeepsUnhealthy() { // no container would ever fail
		s.HealthyWithin = max(definition.Duration(a.HealthChecks[0].GracePeriod), minHealthyWithin)
	}
	return s
}

// awaitStarted waits until a service runs or has exited, or until it is healthy if a selected service needs that.
func (s *selection) awaitStarted(before *marathon.App, replaced bool) error {
	name, condition := before.Labels[translate.ServiceLabel], types.ServiceConditionStarted
	for _, other := range s.names {
		if s.dependencies(other)[name].Condition == types.ServiceConditionHealthy {
			condition = types.ServiceConditionHealthy
		}
	}
	progress, reported := newStartStep(before, condition), false
	return cli.AwaitForever(s.cmd.Context(), func() (bool, error) {
		if err := s.refresh(); err != nil {
			return false, err
		}
		a := s.all.service(before.ID)
		if a == nil {
			return false, fmt.Errorf("%s has been deleted", before.ID)
		}
		*a.Tasks = slices.DeleteFunc(*a.Tasks, func(t marathon.Task) bool {
			return replaced && slices.ContainsFunc(*before.Tasks, func(old marathon.Task) bool { return old.ID == t.ID })
		})
		if replaced { // the leader still counts the containers that are about to stop
			fresh := a.AssessTasks()
			a.Assessment.Started, a.Assessment.UpToDate = fresh.Started, min(fresh.UpToDate, a.Assessment.UpToDate)
		}
		progress.observeService(time.Now(), a)
		if progress.phase == failed && s.file == nil && a.Running >= a.Instances { // its dependents may not need it healthy
			warnf(s.cmd, "%s: %s", name, progress.reason)
			return true, nil
		}
		if progress.phase == failed && (len(a.Exited) == 0 || condition == types.ServiceConditionHealthy) {
			printLogTail(s.cmd, s.nodes, name, progress.failedTask)
			return false, fmt.Errorf("%s failed: %s", name, progress.reason)
		}
		done, missing := progress.satisfies(condition), a.Instances-len(a.Exited)-a.Assessment.Started
		if missing > 0 && done && a.IsGlobal() {
			warnf(s.cmd, "%s: %d of %d containers have not started yet", name, missing, a.Instances)
		} else if missing > 0 && !done && !reported && time.Now().After(progress.needsAllUntil) {
			reported = true
			output.Notef(s.cmd, "%s: waiting for %d of %d containers: see `muster compose ps` and `muster status`",
				name, missing, a.Instances)
		}
		return done, nil
	})
}
