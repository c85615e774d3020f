package workload

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/offers/mesos"
)

// PendingStep returns the init step that is running or runs next, or nil if the task's own command does.
func (t *Task) PendingStep() *mesos.TaskInfo_InitStep {
	if steps := t.Info().GetInitSteps(); t.StepsDone < len(steps) {
		return steps[t.StepsDone]
	}
	return nil
}

// RanStep reports whether the task has reported the start of an init step, possibly under an earlier daemon.
func (t *Task) RanStep() bool {
	return len(t.Info().GetInitSteps()) > 0 && slices.ContainsFunc(t.Updates, func(u *Update) bool {
		return u.Status.GetState() == mesos.TaskState_TASK_STARTING && u.Status.GetMessage() != ""
	})
}

// User returns the user of the task's pending init step or command.
func (t *Task) User() string {
	if user := t.PendingStep().GetCommand().GetUser(); user != "" {
		return user
	}
	return t.Launch.GetUser()
}

// StepImages returns the distinct images of a task's init steps.
func StepImages(t *mesos.TaskInfo) (images []string) {
	for _, step := range t.GetInitSteps() {
		if image := step.GetImage(); image != "" && !slices.Contains(images, image) {
			images = append(images, image)
		}
	}
	return images
}

// applyInitSteps makes s run the task's pending init step, if there is one. Each step, and then the command, replaces
// the container of the previous one, and so inherits its sandbox, addresses and fetched files.
func (w *Workload) applyInitSteps(t *Task, s *isolate.Spec) {
	s.StepImages, s.Restart = StepImages(t.Info()), s.Restart || t.RanStep()
	step := t.PendingStep()
	if step == nil {
		return
	}
	own := step.GetCommand()
	s.Command = proto.CloneOf(s.Command)
	s.Command.Shell, s.Command.Value, s.Command.Arguments = new(own.GetShell()), own.Value, own.Arguments
	s.Step = &isolate.InitStep{Image: step.GetImage(), OverridesUser: own.GetUser() != ""}
	if s.Step.OverridesUser && w.Host.SwitchUser {
		s.User, s.Command.User = own.GetUser(), own.User
	}
}
