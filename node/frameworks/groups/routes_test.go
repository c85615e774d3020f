package groups

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"muster/node/feature/featuretest"
	"muster/offers/tenant"
)

func TestEgressRulesStayUntilARequestLiftsThem(t *testing.T) {
	f := New(Config{
		Terms: featuretest.Leading(t, featuretest.NewLog()), Secured: func() bool { return true },
		RequireBridge: func(context.Context, string) error { return nil },
	})
	f.ledger = tenant.NewLedger(new(sync.Mutex))
	for _, c := range []struct{ body, want string }{
		{`{"egress":["all"]}`, "[] <nil>"},
		{`{"egress":["none"]}`, "[none] <nil>"},
		{`{"isolated":true}`, "[none] <nil>"},
		{`{"allow":["host-network"]}`, "[none] egress: the rules cannot be enforced"},
		{`{"allow":["cni-networks"]}`, "[none] egress: the rules cannot be enforced"},
		{`{"egress":[]}`, "[none] egress: got an empty list"},
		{`{"egress":["db"]}`, `[none] egress: "db": expected`},
		{`{"egress":["all"],"allow":["host-network"]}`, "[] <nil>"},
	} {
		r := httptest.NewRequest(http.MethodPut, tenant.Path+"/shop", strings.NewReader(c.body))
		r.SetPathValue("id", "shop")
		_, err := f.servePut(r)
		f.invalidate()
		if got := fmt.Sprint(f.Directory().Settings["/shop"].Egress, err); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got the rules and error %q, want %q", c.body, got, c.want)
		}
	}
}

func TestWeightStaysUntilARequestResetsIt(t *testing.T) {
	f := New(Config{
		Terms: featuretest.Leading(t, featuretest.NewLog()), Secured: func() bool { return true },
	})
	f.ledger = tenant.NewLedger(new(sync.Mutex))
	for _, c := range []struct{ body, want string }{
		{`{"weight":2}`, "2 <nil>"},
		{`{"isolated":true}`, "2 <nil>"},
		{`{"weight":0}`, "2 weight: got 0, expected a number"},
		{`{"weight":1}`, "1 <nil>"},
	} {
		r := httptest.NewRequest(http.MethodPut, tenant.Path+"/shop", strings.NewReader(c.body))
		r.SetPathValue("id", "shop")
		_, err := f.servePut(r)
		f.invalidate()
		if got := fmt.Sprint(f.Directory().Settings["/shop"].ShareWeight(), err); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got the weight and error %q, want %q", c.body, got, c.want)
		}
	}
}
