package daemon

import "testing"

func TestOnlyWorkersWithADomainNeedATLSNameLabel(t *testing.T) {
	for _, test := range []struct {
		name, role string
		want       bool
	}{
		{"w1.corp.example", "worker", true}, {"w1.corp.example", "any", false},
		{"w1", "worker", false}, {"192.0.2.1", "worker", false},
	} {
		if got := needsTLSNameLabel(test.name, test.role); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
