package marathon

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/services"
)

// requestGenerator makes random requests. It uses only a few service IDs, so that the requests often conflict.
type requestGenerator struct {
	*rand.Rand
	versions, deployments []string
}

func (g requestGenerator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g requestGenerator) path() string { return g.pick("/a", "/b", "/a/a", "/a/b", "/b/a", "/a/b/a") }

func (g requestGenerator) app(id string) string {
	return fmt.Sprintf(`{"id":%q,"cmd":%q,"instances":%d,"ports":%s,"dependencies":%s}`, id, g.pick("x", "y"), g.IntN(2),
		g.pick("[]", "[0]", "[0,0]"), g.pick("[]", "[]", `["`+g.path()+`"]`))
}

func (g requestGenerator) group(id string, depth int) string {
	fields := []string{`"id":"` + id + `"`, g.pick(`"apps":null`, `"apps":[]`, `"apps":[`+g.app(g.pick("a", "b"))+`]`),
		g.pick(`"dependencies":null`, `"dependencies":[]`, `"dependencies":["`+g.path()+`"]`)}
	if depth > 0 && g.IntN(2) == 0 {
		fields = append(fields, `"groups":[`+g.pick("", g.group(g.pick("a", "b"), depth-1))+`]`)
	}
	return "{" + strings.Join(fields, ",") + "}"
}

func (g requestGenerator) request() (call, body string) {
	id, force := g.path(), "?force="+g.pick("true", "true", "false")
	switch g.IntN(8) {
	case 0, 1:
		return "PUT /v2/apps" + id + force, g.app(id)
	case 2, 3:
		return "PUT /v2/groups" + id + force, g.group(id, 2)
	case 4:
		return "DELETE /v2/" + g.pick("apps", "groups") + id + force, ""
	case 5:
		return "PUT /v2/groups" + g.pick("", id) + force, `{"version":"` + g.pick(g.versions...) + `"}`
	}
	return "DELETE /v2/deployments/" + g.pick(g.deployments...) + force, ""
}

// checkDefinitions checks that no service port is assigned twice and that no service is also a group.
func checkDefinitions(s *services.Scheduler, now time.Time) error {
	used := map[int]bool{0: true}
	for _, st := range s.Services(now, func(string) bool { return true }) {
		if _, isGroup := s.Group(st.App.ID); isGroup {
			return fmt.Errorf("the ID %s belongs to both a service and a group", st.App.ID)
		}
		for _, port := range services.ServicePorts(st.App) {
			if used[port] {
				return fmt.Errorf("service %s uses service port %d, which is already in use", st.App.ID, port)
			}
			used[port] = true
		}
	}
	return nil
}

// FuzzRequestSequences sends random sequences of changes, rollbacks and cancellations. It checks that the definitions
// stay consistent, and that dry runs and rejected requests change nothing.
func FuzzRequestSequences(f *testing.F) {
	for seed := range uint64(3) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		api := newAPI(t)
		g := requestGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), versions: []string{"none"}}
		state := func() string {
			return send(api, "GET /v2/groups", "").Body.String() + send(api, "GET /v2/deployments", "").Body.String()
		}
		for range 100 {
			g.deployments = []string{"none"}
			inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
				for _, d := range s.Deployments() {
					g.deployments = append(g.deployments, d.ID)
				}
				return errors.Join(checkDefinitions(s, now), checkClaims(api, s))
			})
			call, body := g.request()
			t.Log(call, body)
			before := state()
			plan := send(api, call+"&dryRun=true", body)
			if state() != before {
				t.Fatal("the dry run changed the scheduler's state")
			}
			switch real := send(api, call, body); {
			case real.Code == 202: // a cancellation, which has no dry run
			case real.Code < 300 && plan.Code == 200:
				g.versions = append(g.versions, field(t, real.Body.String(), "version"))
			case real.Code < 300 || real.Code >= 500 || state() != before || plan.Code != real.Code && plan.Code != 400:
				t.Fatalf("dry run: %d %s\nreal: %d %s", plan.Code, plan.Body, real.Code, real.Body)
			}
		}
	})
}
