package registry

import (
	"fmt"
	"testing"

	"muster/offers/acl"
	"muster/offers/mesos"
)

func TestGroupCannotPushOutAnothersCompletedFrameworks(t *testing.T) {
	s := NewState()
	for i := range 2 * MaxCompletedFrameworks {
		id, label := &mesos.FrameworkID{Value: new(fmt.Sprint(i))}, &mesos.Label{Key: new(acl.GroupLabel), Value: new("/shop")}
		if i == 0 {
			label.Value = new("/bank")
		}
		s.frameworks[id.GetValue()] = &Framework{
			Info: &mesos.FrameworkInfo{Id: id, Labels: &mesos.Labels{Labels: []*mesos.Label{label}}},
		}
		if err := s.removeFramework(&RemoveFramework{FrameworkId: id}); err != nil {
			t.Fatal(err)
		}
	}
	if all := s.CompletedFrameworks(); len(all) != MaxCompletedFrameworks || acl.GroupOf(all[0].GetInfo()) != "/bank" {
		t.Errorf("got %d frameworks starting with %v, want that of /bank first", len(all), all[0])
	}
}
