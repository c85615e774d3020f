package compose

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/taskclient"
	"muster/isolate/session"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/offers/mesos"
)

// runHooks runs a service's hooks of one kind in one container, and stops at the first failure.
func runHooks(c *cobra.Command, nodes *client.Client, a *marathon.App, kind, task string) error {
	hooks, err := translate.DeployedHooks(a.Labels, kind)
	for i := 0; i < len(hooks) && err == nil; i++ {
		err = runHook(c, nodes, hooks[i], task)
	}
	if err != nil { // not wrapped, because a caller must not retry a hook that may have run
		return fmt.Errorf("services.%s.%s: %v", a.Labels[translate.ServiceLabel], kind, err)
	}
	return nil
}

func runHook(c *cobra.Command, nodes *client.Client, h translate.Hook, task string) error {
	target, err := taskclient.FindContainer(c, nodes, task)
	if err != nil {
		return err
	}
	s := (&sessionFlags{env: h.Env, user: h.User, dir: h.Dir}).session(c, session.Exec, h.Command)
	s.Stdout = s.Stderr // standard output is for the command's own result
	return target.Run(c.Context(), s)
}

// runPostStart runs the post_start hooks in the containers that are new since before, which may be nil. It does not
// wait for their health checks, which may depend on the hooks.
func (s *step) runPostStart(c *cobra.Command, nodes *client.Client, before, a *marathon.App) error {
	for _, t := range currentTasks(a) {
		same := func(old marathon.Task) bool { return old.ID == t.ID && old.State == t.State }
		if slices.Contains(s.hooked, t.ID) || before != nil && slices.ContainsFunc(*before.Tasks, same) {
			continue
		}
		s.hooked = append(s.hooked, t.ID)
		if err := runHooks(c, nodes, a, translate.PostStart, t.ID); err != nil {
			return err
		}
	}
	return nil
}

// runPreStop runs the pre_stop hooks in the running containers. A failure is only a warning, so that a service on an
// unreachable node can still be stopped.
func runPreStop(c *cobra.Command, nodes *client.Client, list ...*marathon.App) {
	for _, a := range list {
		if a.Running == 0 {
			continue
		}
		for _, t := range *a.Tasks {
			if t.State != mesos.TaskState_TASK_RUNNING.String() {
				continue
			}
			if err := runHooks(c, nodes, a, translate.PreStop, t.ID); err != nil {
				warnf(c, "%v", err)
			}
		}
	}
}
