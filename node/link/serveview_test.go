package link

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

// countedWrites is a stream that discards its input.
type countedWrites struct {
	bytesStream
	count, bytes atomic.Int32
}

func (s *countedWrites) Write(p []byte) (int, error) {
	s.count.Add(1)
	s.bytes.Add(int32(len(p)))
	return len(p), nil
}

func TestOnlyASustainedSeriesOfViewEventsIsBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := completeReplica(), &countedWrites{}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		unfiltered := func(e *protocol.ViewEvent) *protocol.ViewEvent { return e }
		go streamView(ctx, newFrames(s), r, &protocol.Hello{}, unfiltered)
		synctest.Wait()
		writesFor := func(events int) int {
			s.count.Store(0)
			for i := range events {
				r.Apply(agentEvent(fmt.Sprint(i)))
				synctest.Sleep(time.Millisecond)
			}
			return int(s.count.Load())
		}

		if got := writesFor(50); got != 50 {
			t.Errorf("50 events took %d writes, want each to be sent immediately", got)
		}
		if got := writesFor(5000); got > 500 {
			t.Errorf("5,000 events took %d writes, want at most 500", got)
		}
	})
}

// labeledTask returns a task with 10 kB of labels, and the event that adds a status to it.
func labeledTask() (launch, update *protocol.ViewEvent) {
	id := &mesos.TaskID{Value: new("t")}
	staged := &mesos.Task{
		Name: new("t"), TaskId: id, FrameworkId: &mesos.FrameworkID{Value: new("f")},
		AgentId: &mesos.AgentID{Value: new("a")}, State: mesos.TaskState_TASK_STAGING.Enum(),
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(strings.Repeat("k", 10_000))}}},
	}
	launch = view.TaskEvent(staged, nil, false)
	s := &mesos.TaskStatus{TaskId: id, State: mesos.TaskState_TASK_RUNNING.Enum()}
	running := &mesos.Task{
		Name: staged.Name, TaskId: id, FrameworkId: staged.FrameworkId, AgentId: staged.AgentId, Labels: staged.Labels,
		State: s.State, Statuses: []*mesos.TaskStatus{s},
	}
	return launch, view.TaskEvent(running, s, false)
}

func TestOnlyAFollowerWithAnEqualViewGetsCompactEvents(t *testing.T) {
	launch, update := labeledTask()
	unfiltered := func(e *protocol.ViewEvent) *protocol.ViewEvent { return e }
	hideLaunch := func(e *protocol.ViewEvent) *protocol.ViewEvent {
		if e.GetTask() != nil && e.GetTask().Status == nil {
			return view.HistoryEvent(&protocol.History{})
		}
		return e
	}
	for name, c := range map[string]struct {
		hello   *protocol.Hello
		filter  ViewFilter
		compact bool
	}{
		"equal":    {&protocol.Hello{ExpandsEvents: new(true)}, unfiltered, true},
		"0.7.0":    {&protocol.Hello{}, unfiltered, false},
		"filtered": {&protocol.Hello{ExpandsEvents: new(true)}, hideLaunch, false},
		"resumed":  {&protocol.Hello{ExpandsEvents: new(true), ResumePublished: new(uint64(2))}, unfiltered, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, s := completeReplica(), &countedWrites{}
			r.Apply(launch)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go streamView(ctx, newFrames(s), r, c.hello, c.filter)
			synctest.Wait()
			s.bytes.Store(0)
			r.Apply(update)
			synctest.Wait()
			if got := s.bytes.Load(); got == 0 || (got < 100) != c.compact {
				t.Errorf("%s: a status took %d bytes", name, got)
			}
		})
	}
}

func TestFollowersWatchersGetWholeEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newCluster(t), completeReplica()
		launch, update := labeledTask()
		r.Apply(launch)
		c.lead("a", 1, r)
		w, done, err := c.node("b").Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer done()
		r.Apply(update)
		if got, err := w.Next(t.Context()); err != nil || !proto.Equal(got, update) {
			t.Errorf("Next() = %.200v, %v; want the leader's event", got, err)
		}
	})
}
