package state

import (
	"fmt"
	"testing"

	"muster/node/agent/checkpoint"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// The checkpointed history replaces the published one after a restart, so both must follow the same rule.
func TestGroupCannotPushOutAnothersCompletedTasks(t *testing.T) {
	const keep = 3
	info := &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("f")}, Name: new("marathon"), Principal: new(acl.BuiltInPrincipal),
	}
	published, saved := NewPublished(keep, nil), checkpoint.NewState(keep)
	saved.Apply(&checkpoint.Record{Record: &checkpoint.Record_Framework{Framework: info}})
	for i, service := range []string{"bank_web", "shop_a", "shop_b", "shop_c", "shop_d"} {
		id := &mesos.TaskID{Value: new(fmt.Sprint(service, ".instance-", i))}
		published.RemoveTask(checkpoint.Key{}, &Task{Framework: info, Task: &mesos.Task{TaskId: id}}, true)
		launch := &checkpoint.Launch{FrameworkId: info.Id, Task: &mesos.TaskInfo{TaskId: id}}
		saved.Apply(&checkpoint.Record{Record: &checkpoint.Record_Launch{Launch: launch}})
		saved.Apply(&checkpoint.Record{Record: &checkpoint.Record_Forget{
			Forget: &checkpoint.Forget{FrameworkId: info.Id, TaskId: id},
		}})
	}
	for name, oldest := range map[string]string{
		"published":    published.Completed()[0].Task.GetTaskId().GetValue(),
		"shortened":    published.CompletedUpTo(2)[0].Task.GetTaskId().GetValue(),
		"checkpointed": saved.Completed[0].Launch.Key().Task,
	} {
		if oldest != "bank_web.instance-0" {
			t.Errorf("the %s history starts with %s, want the task of /bank", name, oldest)
		}
	}
}
