package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/isolate"
	"muster/isolate/session"
	"muster/node/agent/spec"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// HookKind is the key of a list of hooks in a Compose file.
type HookKind string

const (
	PostStart HookKind = "post_start"
	PreStop   HookKind = "pre_stop"
)

// HookRun is the progress of a list of hooks, which run one after the other.
type HookRun struct {
	Kind    HookKind
	Hooks   []composelabel.Hook
	Current int                     // index in Hooks
	Cancel  context.CancelCauseFunc // cancels the start of the current hook; may be nil

	// Done receives the time at which the last hook that ran has ended, and a description of its failure or "".
	Done func(ended time.Time, failure string)
}

// Name identifies the current hook in messages. It omits the command, which viewers may not see.
func (r *HookRun) Name() string { return fmt.Sprintf("%s hook %d", r.Kind, r.Current+1) }

// HooksOf returns the task's hooks of one kind. Only the scheduler for services authorizes the users of hooks, and only
// a container of the type DOCKER has users of its own, so the labels have no effect on other tasks.
func (t *Task) HooksOf(kind HookKind) []composelabel.Hook {
	container := t.Info().GetContainer()
	isDocker := container.GetType() == mesos.ContainerInfo_DOCKER && container.GetDocker().GetImage() != ""
	if !isDocker || t.Framework.Info.GetName() != "marathon" {
		return nil
	}
	options := t.composeOptions()
	list := options.PostStart
	if kind == PreStop {
		list = options.PreStop
	}
	hooks, _ := list.Decode() // the scheduler rejects an invalid list
	return hooks
}

// hookInfix separates the ID of a task's container from the rest of a hook's ID.
const hookInfix = ".hook-"

// HookID returns the container ID of a hook. An offline restart changes it, but a restart of the daemon does not.
func (t *Task) HookID(kind HookKind, index int) isolate.ID {
	return isolate.ID(fmt.Sprintf("%s%s%s-%d-%d", t.ContainerID(), hookInfix, kind, t.Restart.History.Count, index+1))
}

// HookParent returns the container in which a hook runs. It returns false if id does not belong to a hook.
func HookParent(id isolate.ID) (isolate.ID, bool) {
	parent, _, isHook := strings.Cut(string(id), hookInfix)
	return isolate.ID(parent), isHook
}

// HookSpec returns the specification of a run's current hook. It is that of a `muster compose exec`, except that the
// output goes to the task's log.
func (w *Workload) HookSpec(t *Task, run *HookRun) isolate.Spec {
	hook := run.Hooks[run.Current]
	env := map[string]string{}
	for _, variable := range hook.Env {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	s := isolate.Spec{
		ID:     t.HookID(run.Kind, run.Current),
		Parent: t.ContainerID(),
		Debug:  true,
		Command: &mesos.CommandInfo{
			Shell:     new(false),
			Value:     new(session.Exec),
			Arguments: slices.Concat([]string{hook.Dir}, hook.Command),
		},
		Env:     spec.EnvList(env),
		Sandbox: t.Launch.GetDirectory(),
		BuiltIn: true,
	}
	if w.Host.SwitchUser {
		s.User = hook.User
	}
	return s
}

// postStartLabel marks the TASK_STARTING update of a task whose command has started.
const postStartLabel = "muster.post-start"

// PostStartStatus returns the update that announces a task's post_start hooks.
func (w *Workload) PostStartStatus(t *Task) *mesos.TaskStatus {
	s := w.Status(t, mesos.TaskState_TASK_STARTING, mesos.TaskStatus_SOURCE_EXECUTOR)
	s.Message = new("running post_start hooks")
	label := &mesos.Label{Key: new(postStartLabel), Value: new("true")}
	s.Labels = &mesos.Labels{Labels: append(s.GetLabels().GetLabels(), label)}
	return s
}

// BeganPostStart reports whether the task has sent a PostStartStatus, possibly under an earlier daemon.
func (t *Task) BeganPostStart() bool {
	return slices.ContainsFunc(t.Updates, func(u *Update) bool {
		return tasklabel.Value(u.Status.GetLabels(), postStartLabel) != ""
	})
}
