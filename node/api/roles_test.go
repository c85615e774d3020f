package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/api"
	"muster/node/users/auth"
	"muster/offers"
	"muster/offers/acl"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// useRealCore connects the gateway to the real master logic instead of a fake. The replicated state commits every
// proposal.
func (w *world) useRealCore() *world {
	facts := registry.NewState()
	core := offers.New(offers.Config{MasterID: "m"}, facts.Clone())
	inputs := make(chan offers.Input)
	step := func(in offers.Input) {
		for later := []offers.Input{in}; len(later) > 0; later = later[1:] {
			for _, e := range core.Step(time.Now(), later[0]) {
				switch e := e.(type) {
				case offers.ToGateway:
					w.receive(e.Message)
				case offers.Propose:
					later = append(later, offers.Committed{Op: e.Op, Err: facts.Apply(e.Op)})
				case offers.Publish:
					w.views.Apply(e.Event)
				}
			}
		}
	}
	go func() {
		for in := range inputs {
			step(in)
		}
	}()
	w.t.Cleanup(func() { close(inputs) })
	inputs <- offers.Start{}
	inputs <- offers.GatewayConnected{Link: 1, Peer: "p"}
	w.up.answer = func(m *protocol.GatewayToMaster) { inputs <- offers.FromGateway{Link: 1, Message: m} }
	w.gateway.Connected(1)
	w.views.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
	return w
}

// TestQuotaAndWeightEndpointsAgree checks that a value set through one endpoint is visible through the others.
func TestQuotaAndWeightEndpointsAgree(t *testing.T) {
	w := newWorld(t).useRealCore()
	for _, c := range []struct {
		line, body string
		code       int
		text       string
	}{
		{"GET /quota", "", 200, `{}`},
		{"GET /weights", "", 200, `[]`},
		{"GET /roles", "", 200, `{"roles":[]}`},
		{"PUT /weights", `[{"role":"a","weight":0}]`, 400, "Weights must be positive"},
		{"PUT /weights", `[{"role":"a","weight":2.5},{"role":"b","weight":1}]`, 200, ""},
		{"GET /weights", "", 200, `[{"weight":2.5,"role":"a"},{"weight":1.0,"role":"b"}]`},
		{"POST /api/v1", `{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"b","weight":4}]}}`, 200, ""},
		{"POST /api/v1", `{"type":"GET_WEIGHTS"}`, 200, `"get_weights":{"weight_infos":[{"weight":2.5,"role":"a"},{"weight":4.0,"role":"b"}]}`},
		{"POST /quota", `{"role":"a","guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}]}`, 409, "use 'force' to bypass"},
		{"POST /quota", `{"role":"a","force":true,"guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}]}`, 200, ""},
		{"POST /api/v1", `{"type":"GET_QUOTA"}`, 200, `"get_quota":{"status":{"infos":[{"role":"a","guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":1.0}}]}],` +
			`"configs":[{"role":"a","guarantees":{"cpus":{"value":1.0}},"limits":{"cpus":{"value":1.0}}}]}}`},
		{"POST /api/v1", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"b","guarantees":{"cpus":{"value":1000}}}]}}`, 400, "exceed cluster capacity"},
		{"POST /api/v1", `{"type":"UPDATE_QUOTA","update_quota":{"quota_configs":[{"role":"a/b","limits":{"cpus":{"value":0},"mem":{"value":64}}}]}}`, 400, "exceed cluster capacity"},
		{"POST /api/v1", `{"type":"UPDATE_QUOTA","update_quota":{"force":true,"quota_configs":[{"role":"a/b","limits":{"cpus":{"value":0},"mem":{"value":64}}}]}}`, 200, ""},
		{"GET /roles", "", 200, `{"name":"a/b","weight":1.0,"quota":{"role":"a/b","guarantee":{},"limit":{"cpus":0.0,"mem":64.0},"consumed":{"cpus":0.0,"gpus":0.0,"mem":0.0,"disk":0.0}},`},
		{"DELETE /quota/a%2Fb", "", 200, ""},
		{"DELETE /master/quota/a", "", 200, ""},
		{"DELETE /quota/a", "", 400, "Role 'a' has no quota set"},
		{"GET /quota", "", 200, `{}`},
	} {
		headers := []string(nil)
		if strings.HasSuffix(c.line, "/api/v1") {
			headers = []string{jsonType}
		}
		rec := do(w.handler, request(c.line, c.body, headers...))
		wantSingle(t, rec, c.code, c.text)
		if strings.HasPrefix(c.text, "[") || c.text == `{}` || strings.HasPrefix(c.text, `{"roles":[]`) {
			if rec.Body.String() != c.text {
				t.Fatalf("%s: got %s, want %s", c.line, rec.Body, c.text)
			}
		}
	}
}

// named is an authenticator that accepts any claimed principal.
type named struct{}

func (named) Authenticate(r *http.Request) (string, error) {
	name, _, ok := r.BasicAuth()
	if !ok {
		return "", auth.ErrUnauthenticated
	}
	return name, nil
}

// TestRolesAreFilteredByACLs uses three principals. The first may view a role and its quota, the second may view only
// the quota, and the third may view neither.
func TestRolesAreFilteredByACLs(t *testing.T) {
	acls, err := acl.Parse([]byte(`{"permissive": false,
		"view_roles": [{"principals": {"values": ["ann"]}, "roles": {"values": ["web"]}}, {"principals": {"values": ["ops"]}, "roles": {"type": "ANY"}}],
		"get_quotas": [{"principals": {"values": ["ann", "bob"]}, "roles": {"values": ["web"]}}, {"principals": {"values": ["ops"]}, "roles": {"type": "ANY"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	w := newWorldWith(t, api.Config{Auth: named{}, ACLs: acls}, nil).useRealCore()
	ask := func(who, line, body string) string {
		t.Helper()
		r := request(line, body, jsonType)
		r.SetBasicAuth(who, "")
		rec := do(w.handler, r)
		if rec.Code != http.StatusOK {
			t.Fatalf("%s as %s: %d %s", line, who, rec.Code, rec.Body)
		}
		return rec.Body.String()
	}
	ask("ops", "PUT /weights", `[{"role":"web","weight":2},{"role":"db","weight":3}]`)
	for _, role := range []string{"web", "db"} {
		ask("ops", "POST /quota", `{"role":"`+role+`","force":true,"guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}]}`)
	}
	for _, c := range []struct {
		who          string
		roles, quota []string
	}{{"ops", []string{"db", "web"}, []string{"db", "web"}}, {"ann", []string{"web"}, []string{"web"}}, {"bob", nil, []string{"web"}}, {"eve", nil, nil}} {
		for line, want := range map[string][]string{
			"GET /roles": c.roles, "GET /weights": c.roles, "GET /quota": c.quota,
			"POST /api/v1 GET_ROLES": c.roles, "POST /api/v1 GET_WEIGHTS": c.roles, "POST /api/v1 GET_QUOTA": c.quota,
		} {
			line, call, _ := strings.Cut(line, "v1 ")
			if call != "" {
				line, call = line+"v1", `{"type":"`+call+`"}`
			}
			got := ask(c.who, line, call)
			for _, role := range []string{"web", "db"} {
				if strings.Contains(got, `"`+role+`"`) != slices.Contains(want, role) {
					t.Errorf("%s %s as %s: %s, want %v", line, call, c.who, got, want)
				}
			}
		}
	}
}
