package view

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
)

// fillFields gives each unset field of a message a value.
func fillFields(m proto.Message) {
	for field, value := range reflect.ValueOf(m).Elem().Fields() {
		if !field.IsExported() || !value.IsZero() {
			continue
		}
		elem := reflect.New(field.Type.Elem()).Elem()
		if elem.Kind() == reflect.Pointer {
			elem = reflect.New(elem.Type().Elem())
		}
		switch value.Kind() {
		case reflect.Pointer:
			value.Set(elem.Addr())
		case reflect.Slice:
			value.Set(reflect.Append(value, elem))
		case reflect.Map:
			value.Set(reflect.MakeMap(field.Type))
			value.SetMapIndex(reflect.ValueOf("key"), elem)
		}
	}
}

// copyWithout returns a shallow copy of a message that lacks the named field, if any.
func copyWithout[M any](m *M, name string) *M {
	out := new(M)
	for field, value := range reflect.ValueOf(m).Elem().Fields() {
		if field.IsExported() && field.Name != name {
			reflect.ValueOf(out).Elem().FieldByIndex(field.Index).Set(value)
		}
	}
	return out
}

// withStatus returns the event that adds a status after the first kept ones of a task.
func withStatus(old *mesos.Task, kept int, state mesos.TaskState) *protocol.ViewEvent {
	t, s := copyWithout(old, ""), &mesos.TaskStatus{TaskId: old.TaskId, State: &state}
	t.State, t.Statuses = &state, append(slices.Clone(t.Statuses[:min(kept, len(t.Statuses))]), s)
	return TaskEvent(t, s, false)
}

// transmit compacts e for the leader, and checks that the follower restores it. It reports whether e was compacted.
func transmit(t *testing.T, leader, follower *View, e *protocol.ViewEvent) (*protocol.ViewEvent, bool) {
	t.Helper()
	compact := leader.Compact(e)
	got, err := follower.Expand(proto.CloneOf(compact))
	if err != nil || !proto.Equal(got, e) {
		t.Fatalf("Expand() = %v, %v; want %v", got, err, e)
	}
	return got, compact != e
}

func TestCompactFormsLoseNoField(t *testing.T) {
	v := New()
	running := task("f", "t", mesos.TaskState_TASK_STARTING)
	registered := agent("a")
	subscribed := fact("f")
	fillFields(subscribed)
	v.Apply(FrameworkEvent(subscribed))
	fillFields(running)
	fillFields(registered)
	v.Apply(TaskEvent(running, nil, false))
	v.Apply(AgentEvent(registered))

	events := []*protocol.ViewEvent{withStatus(running, 1, 1), AgentEvent(registered), FrameworkEvent(subscribed)}
	for _, e := range events {
		if _, compacted := transmit(t, v, v, e); !compacted {
			t.Errorf("%v has no compact form", e)
		}
		if _, err := New().Expand(v.Compact(e)); err == nil {
			t.Errorf("an empty view has expanded %v", e)
		}
	}
	for field := range reflect.TypeFor[mesos.Task]().Fields() {
		transmit(t, v, v, withStatus(copyWithout(running, field.Name), 1, 1))
	}
	for field := range reflect.TypeFor[master.Response_GetAgents_Agent]().Fields() {
		transmit(t, v, v, AgentEvent(copyWithout(registered, field.Name)))
	}
	for field := range reflect.TypeFor[master.Response_GetFrameworks_Framework]().Fields() {
		transmit(t, v, v, FrameworkEvent(copyWithout(subscribed, field.Name)))
	}
}

func TestCompactEventsKeepAReplicaEqual(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	leader, follower := New(), New()
	compacted := 0
	for i := range 5000 {
		e := random(r)
		if tasks := leader.Tasks(); len(tasks) > 0 && i%3 == 0 {
			e = withStatus(tasks[r.IntN(len(tasks))], r.IntN(4), mesos.TaskState(r.IntN(5)))
		} else if agents := leader.Agents(); len(agents) > 0 && i%10 == 0 {
			a := copyWithout(agents[r.IntN(len(agents))], "")
			a.AllocatedResources = []*mesos.Resource{scalar("cpus", r.Float64(), "*")}
			e = AgentEvent(a)
		}
		received, isCompact := transmit(t, leader, follower, e)
		leader.Apply(e)
		follower.Apply(received)
		if isCompact {
			compacted++
		}
	}
	same(t, "follower", leader, follower)
	if compacted < 500 {
		t.Errorf("%d events were compacted, want at least 500", compacted)
	}
}
