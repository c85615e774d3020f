package migrate

import "testing"

func TestReleaseIsInferredOnlyForDaemons(t *testing.T) {
	rule := ReleaseRule()
	for want, names := range map[string][]string{
		"0.2.0":            {"agent/1", "pulse/1"},
		"0.3.0":            {"agent/1", "session/1"},
		"0.4.0":            {"agent/1", "session/1", "network-lookup/1"},
		"0.5.0":            {"agent/1", "session/1", "network-lookup/1", "shutdown/1"},
		"0.6.0":            {"agent/1", "session/1", "network-lookup/1", "shutdown/1", "removed/2"},
		"0.7.0":            {"agent/1", "session/1", "network-lookup/1", "shutdown/1", "removed/2", "witness/1"},
		"0.7.0 or earlier": {"session/1", "removed/2"}, // the report of a shutdown
	} {
		protocols := []string{"/ipfs/id/1.0.0"}
		for _, name := range names {
			protocols = append(protocols, "/muster/cluster/"+name)
		}
		got := rule.Infer(protocols)
		if got.Name != want || (got.Format == 7) != (want >= "0.7.0") {
			t.Errorf("%v: got %+v, want %s", names, got, want)
		}
	}
}
