package migrate

import "testing"

func TestKubernetesClusterGetsTheBaselineUnlessAnAdminHasDeclinedIt(t *testing.T) {
	for stored, want := range map[string]string{
		`{"name":"k"}`:                   `{"baseline":true,"expose":["none"],"name":"k","publishOnAllNodes":true}`,
		`{"expose":["all"],"unknown":1}`: `{"baseline":true,"expose":["all"],"publishOnAllNodes":true,"unknown":1}`,

		`{"expose":["all"],"baseline":false,"publishOnAllNodes":false}`: `{"expose":["all"],"baseline":false,"publishOnAllNodes":false}`,
		`[`: `[`,
	} {
		s := stateWith(t, put("kubernetes", "k", []byte(stored)))
		migrateState(t, s)
		if got := string(s.Entry("kubernetes", "k")); got != want {
			t.Errorf("%s: got %s, want %s", stored, got, want)
		}
	}
}
