package daemon

import "testing"

func TestOnlyNewWorkersWithADomainNeedATLSNameLabel(t *testing.T) {
	for _, test := range []struct {
		name, role string
		edition    int
		want       bool
	}{
		{"w1.corp.example", "worker", 1, true}, {"w1.corp.example", "worker", 0, false},
		{"w1.corp.example", "any", 1, false}, {"w1", "worker", 1, false}, {"192.0.2.1", "worker", 1, false},
	} {
		if got := needsTLSNameLabel(test.name, test.role, test.edition); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
