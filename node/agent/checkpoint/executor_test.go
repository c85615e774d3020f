package checkpoint

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

func TestExecutorsAreReplayed(t *testing.T) {
	eid := func(id string) *mesos.ExecutorID { return &mesos.ExecutorID{Value: &id} }
	launched := func(f, e, container string) *Record {
		return &Record{Record: &Record_ExecutorLaunch{&ExecutorLaunch{
			FrameworkId: fid(f), Info: &mesos.ExecutorInfo{ExecutorId: eid(e)}, ContainerId: &container, Token: new("secret"),
		}}}
	}
	changed := func(f, e, container string, mend func(*ExecutorChange)) *Record {
		c := &ExecutorChange{FrameworkId: fid(f), ExecutorId: eid(e), ContainerId: &container}
		mend(c)
		return &Record{Record: &Record_ExecutorChange{c}}
	}
	forgotten := func(f, e, container string) *Record {
		return &Record{Record: &Record_ExecutorForgotten{&ExecutorForgotten{FrameworkId: fid(f), ExecutorId: eid(e), ContainerId: &container}}}
	}
	s := NewState(1)
	for _, r := range []*Record{
		frameworkRecord("f"), launched("f", "e", "c1"),
		changed("f", "e", "c1", func(c *ExecutorChange) { c.Subscribed = new(true) }),
		changed("f", "e", "c1", func(c *ExecutorChange) { c.ShutdownNanoseconds = proto.Int64(7) }),
		changed("f", "e", "another", func(c *ExecutorChange) { c.Status = proto.Int32(1) }),
		frameworkRecord("g"), launched("g", "e", "c2"), forgotten("g", "e", "another"), forgotten("g", "e", "c2"),
		// Evicts the completed executor of framework g.
		frameworkRecord("h"), launched("h", "e", "c3"), forgotten("h", "e", "c3"),
	} {
		s.Apply(r)
	}
	again := NewState(1)
	for _, r := range s.Records() {
		again.Apply(r)
	}
	for _, s := range []*State{s, s.Clone(), again} {
		e := s.Executors[ExecutorKey{"f", "e"}]
		if len(s.Executors) != 1 || e == nil || !e.Change.GetSubscribed() || e.Change.GetShutdownNanoseconds() != 7 || e.Change.Status != nil || e.Launch.GetToken() != "secret" {
			t.Errorf("replayed executors = %v (%+v), want one subscribed executor with its token and shutdown time",
				s.Executors, e)
		}
		if len(s.CompletedExecutors) != 1 || s.CompletedExecutors[0].Launch.GetContainerId() != "c3" {
			t.Errorf("replayed completed executors = %v, want only container c3", s.CompletedExecutors)
		}
		if len(s.Frameworks) != 2 || s.Frameworks["f"] == nil || s.Frameworks["h"] == nil {
			t.Errorf("replayed frameworks = %v, want \"f\" and \"h\"", s.Frameworks)
		}
	}
}
