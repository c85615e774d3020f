package state

import (
	"fmt"
	"reflect"
	"sync"
	"testing"
	"time"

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

func TestSnapshotIsSharedUntilTheNextChange(t *testing.T) {
	p := NewPublished(3, nil)
	task, executor := &Task{}, &Executor{}
	for i, change := range []func(){
		func() { p.PutTask(checkpoint.Key{}, task) },
		func() { p.PutExecutor(checkpoint.ExecutorKey{}, executor) },
		func() { p.PutContainer("c", &Container{}) },
		func() { p.SetLink(Link{Connected: true}, &mesos.AgentInfo{}) },
		func() { p.SetDrain(&mesos.DrainConfig{}, time.Unix(1, 0)) },
		func() { p.SetOperations([]*mesos.Operation{{}}) },
		func() { p.RemoveTask(checkpoint.Key{}, task, true) },
		func() { p.RemoveExecutor(checkpoint.ExecutorKey{}, executor) },
		func() { p.RemoveContainer("c") },
	} {
		before := p.Read()
		change()
		if got := p.Read(); got.Revision <= before.Revision || !reflect.DeepEqual(got, p.takeSnapshot()) {
			t.Errorf("the snapshot after change %d is outdated", i)
		}
		if n := testing.AllocsPerRun(10, func() { p.Read() }); n > 1 {
			t.Errorf("reading an unchanged state takes %v allocations, want 1", n)
		}
	}
}

func TestConcurrentReaderCannotRestoreAnOutdatedSnapshot(t *testing.T) {
	p := NewPublished(3, nil)
	for i := range 200 { // sorting them gives the writer time
		p.PutTask(checkpoint.Key{Task: fmt.Sprint(i)}, &Task{Order: uint64(i)})
	}

	var reader sync.WaitGroup
	for i := range 500 {
		p.SetLink(Link{}, nil)
		reader.Go(func() { p.Read() })
		for range i { // varies the moment of the change
			p.TokenOwner("")
		}
		p.SetLink(Link{Connected: true}, nil)
		reader.Wait()
		if !p.Read().Connected {
			t.Fatal("the snapshot lacks the last change")
		}
	}
}
