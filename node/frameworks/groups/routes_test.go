package groups

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"muster/node/leader/leadertest"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/tenant"
)

func TestEgressRulesStayUntilARequestLiftsThem(t *testing.T) {
	log, format := leadertest.NewLog(), gate.V0
	log.Before = func(op *registry.Op) error {
		format = registry.FormatOfKind(op.Kind())
		return nil
	}
	f := New(Config{
		Terms: leadertest.Leading(t, log), Secured: func() bool { return true },
		RequireBridge: func(context.Context, string) error { return nil },
	})
	f.ledger = tenant.NewLedger(new(sync.Mutex))
	for _, c := range []struct{ body, want string }{
		{`{"egress":["all"]}`, "[] 4 <nil>"},
		{`{"egress":["none"]}`, "[none] 5 <nil>"},
		{`{"isolated":true}`, "[none] 5 <nil>"}, // as an earlier CLI sends it
		{`{"allow":["host-network"]}`, "[none] 5 egress: the rules cannot be enforced"},
		{`{"allow":["cni-networks"]}`, "[none] 5 egress: the rules cannot be enforced"},
		{`{"egress":[]}`, "[none] 5 egress: got an empty list"},
		{`{"egress":["db"]}`, `[none] 5 egress: "db": expected`},
		{`{"egress":["all"],"allow":["host-network"]}`, "[] 4 <nil>"},
	} {
		r := httptest.NewRequest(http.MethodPut, tenant.Path+"/shop", strings.NewReader(c.body))
		r.SetPathValue("id", "shop")
		_, err := f.servePut(r)
		f.invalidate()
		if got := fmt.Sprint(f.Directory().Settings["/shop"].Egress, format, err); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got the rules, format and error %q, want %q", c.body, got, c.want)
		}
	}
}
