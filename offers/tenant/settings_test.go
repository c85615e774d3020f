package tenant

import (
	"testing"

	"muster/offers/registry/gate"
)

func TestOnlyIPv6EgressRulesNeedFormat6(t *testing.T) {
	for destination, want := range map[string]bool{
		"internet:443": false, "10.1.2.3:5432": false,
		"fd00::/8": true, "[fd00::1]:443": true, "internet except 2001:db8::/32": true,
	} {
		if got := (Settings{Egress: []string{destination}}).RequiredFormat(); (got.Format == gate.V6) != want {
			t.Errorf("%s: got %v, want format 6 = %t", destination, got, want)
		}
	}
}
