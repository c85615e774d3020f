package replacement

import (
	"slices"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestGracePeriodRestartsAfterAnOutage(t *testing.T) {
	var g Grace
	for _, step := range [][2]int64{{0, 60}, {20, 40}, {1000, 60}, {1059, 1}, {1070, 0}} {
		if got := g.Request(time.Unix(step[0], 0)); got != time.Duration(step[1])*time.Second {
			t.Errorf("at %d s: got %v, want %d s", step[0], got, step[1])
		}
	}
}

func TestFindMatchesOnlyReplacedMachines(t *testing.T) {
	s := registry.NewState()
	ops := []*registry.Op{registry.UpdateEntriesOp(
		&registry.Entry{Store: new(Store), Key: new("old"), Value: []byte(`{"hostname":"shop","successor":"new"}`)},
		&registry.Entry{Store: new(Store), Key: new("pending"), Value: []byte(`{"hostname":"depot"}`)})}
	for _, peer := range []string{"old", "new", "pending"} {
		s.PutMember(&registry.AdmitMember{PeerId: &peer})
		admit := &registry.AdmitAgent{PeerId: &peer, Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &peer}}}
		ops = append(ops, &registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: admit}})
	}
	for _, op := range ops {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		agent, host, successor string
		declared               bool
	}{
		{"old", "renamed", "new", true},
		{"expired", "shop", "new", true},
		{"pending", "depot", "", true},
		{"new", "shop", "", false},
		{"expired", "other", "", false},
	} {
		if successor, declared := Find(s, c.agent, c.host); successor != c.successor || declared != c.declared {
			t.Errorf("got %q and %v, want %+v", successor, declared, c)
		}
	}
}

func TestPredecessorsIncludeEarlierReplacements(t *testing.T) {
	s := registry.NewState()
	for peer, record := range map[string]string{"a": `{"successor":"b"}`, "b": `{"successor":"c"}`, "c": `{}`} {
		entry := &registry.Entry{Store: new(Store), Key: &peer, Value: []byte(record)}
		if err := s.Apply(registry.UpdateEntriesOp(entry)); err != nil {
			t.Fatal(err)
		}
	}
	if got := Predecessors(s); len(got) != 2 || !slices.Equal(got["c"], []string{"b", "a"}) {
		t.Errorf("got %v, want b and a for c, and a for b", got)
	}
}
