package placement

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// ExecutorOf is the ID of the custom executor of a task.
func ExecutorOf(task string) string { return "marathon-" + task }

// giveExecutor has a task run by an executor of its own, a program of the App's, which gets the App's command as its
// arguments.
// Marathon: mesos/TaskBuilder.scala.
func giveExecutor(a *app.App, t *mesos.TaskInfo) {
	path := "'" + a.Executor + "'"
	t.Command.Value = proto.String("chmod ug+rx " + path + " 2>/dev/null; exec " + path + " " + cmp.Or(a.Cmd, strings.Join(a.Args, " ")))
	t.Command.Shell, t.Command.Arguments = proto.Bool(true), nil
	e := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: proto.String(ExecutorOf(t.GetTaskId().GetValue()))},
		Command: t.Command, Container: t.Container,
	}
	e.Resources, t.Resources = split(t.Resources, *a.ExecutorResources)
	t.Executor, t.Command, t.Container = e, nil, nil
}
