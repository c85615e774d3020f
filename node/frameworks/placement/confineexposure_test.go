package placement

import (
	"strings"
	"testing"

	"muster/offers/tenant"
)

func TestExposureObeysTheGroupsRules(t *testing.T) {
	p := policyWithGroups(tenant.NewDirectory(tenant.Groups{
		"/bank": {ID: "/bank", Isolated: new(true)},
		"/mall": {ID: "/mall", Isolated: new(true), Allow: []tenant.Allowance{tenant.OutsideClients}},
	}, nil))
	for _, test := range []struct {
		group, host string
		port        uint16
		want        string
	}{
		{"/shop", "shop.test", 0, ""}, {"/shop", "", 5432, ""}, {"/mall", "", 5432, ""},
		{"/shop", "*.test", 0, "wildcard"}, {"/shop", "*", 0, "wildcard"},
		{"/shop", "", 443, "system port"}, {"/shop", "", 31500, "host port"},
		{"/bank", "", 5432, "isolated"}, {"/bank/eu", "bank.test", 0, "isolated"},
	} {
		err := p.CheckExposure(test.group, test.host, test.port)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
