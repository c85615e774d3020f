package placement

import (
	"cmp"
	"strings"

	"al.essio.dev/pkg/shellescape"
	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// ExecutorOf returns the ID of a task's custom executor.
func ExecutorOf(task string) string { return "marathon-" + task }

// giveExecutor makes a task use the app's custom executor. The task's container moves to the executor, and the task's
// command becomes the executor's arguments. Marathon: mesos/TaskBuilder.scala.
func giveExecutor(a *definition.App, t *mesos.TaskInfo) {
	path := shellescape.Quote(a.Executor)
	arguments := cmp.Or(a.Cmd, strings.Join(a.Args, " "))
	t.Command.Value = proto.String("chmod ug+rx " + path + " 2>/dev/null; exec " + path + " " + arguments)
	t.Command.Shell, t.Command.Arguments = proto.Bool(true), nil
	e := &mesos.ExecutorInfo{
		Type:       mesos.ExecutorInfo_CUSTOM.Enum(),
		ExecutorId: &mesos.ExecutorID{Value: proto.String(ExecutorOf(t.GetTaskId().GetValue()))},
		Command:    t.Command, Container: t.Container,
	}
	if a.CPUClass != "" {
		e.Labels = labels(withCPUClass(nil, a.CPUClass))
	}
	e.Resources, t.Resources = split(t.Resources, *a.ExecutorResources)
	t.Executor, t.Command, t.Container = e, nil, nil
	if t.HealthCheck != nil || t.Check != nil {
		t.AgentRunsChecks = proto.Bool(true)
	}
}
