package checkpoint

import (
	"path/filepath"
	"testing"

	"muster/offers/mesos"
)

func TestResetsKeepTheVolumes(t *testing.T) {
	for wantID, reset := range map[string]func(string) error{"a": ResetTerm, "": KeepOnlyVolumes} {
		dir := t.TempDir()
		err := rewrite(dir, func(s *State) *State {
			s.Agent = &Agent{Term: new(uint64(9)), AgentId: &mesos.AgentID{Value: new("a")}}
			s.Converted = []*mesos.Resource{{Name: new("disk"), Type: mesos.Value_SCALAR.Enum()}}
			return s
		})
		for _, err := range []error{err, reset(dir), reset(filepath.Join(dir, "missing"))} {
			if err != nil {
				t.Fatal(err)
			}
		}
		s, err := Read(dir)
		if err != nil || s.Agent.GetTerm() != 0 || s.Agent.GetAgentId().GetValue() != wantID || len(s.Converted) != 1 {
			t.Errorf("got %+v, %v, want the ID %q, the volume and no term", s, err, wantID)
		}
	}
}
