package network

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func (w *world) setAttribute(id, name, value string) {
	info := agentInfo(id)
	info.Attributes = []*mesos.Attribute{{Name: &name, Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &value}}}
	w.commit(&registry.Op{Op: &registry.Op_UpdateAgent{UpdateAgent: &registry.UpdateAgent{Agent: info}}})
}

func TestPublishedPortFollowsPoolsAndConstraints(t *testing.T) {
	w := newWorld(t)
	for i, id := range []string{"db", "office", "shop"} {
		w.join(id, i+1, id)
	}
	w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new("gateway")}}})
	w.must(w.builder.Register("gateway", reportOf("gateway", 4, ""), w.outside))
	w.setAttribute("db", "disk", "ssd")
	w.setAttribute("shop", pool.Attribute, "shops")
	expect := func(service, want string) {
		t.Helper()
		index, m := w.update().index, w.builder.Map()
		var open []string
		for id := range m.Nodes {
			m.Self = id
			opens := m.MatchesSelector(m.Services[service].Published[0].Selector)
			if opens {
				open = append(open, string(id))
			}
			if part, _ := index.Select(id, nil); opens != (part.Entries()["s/"+service] != nil) {
				t.Errorf("%s opens the port: %t, but its partial map disagrees", id, opens)
			}
		}
		slices.Sort(open)
		if got := strings.Join(open, " "); got != want {
			t.Errorf("the port is open on %q, want %q", got, want)
		}
	}

	const pinned, port = `"constraints":[["disk","IS","ssd"]],`, `"publish":[{"port":80}]`
	for _, c := range [][2]string{
		{port, "db office"},
		{`"constraints":[["hostname","UNIQUE"]],` + port, "db office"},
		{`"pools":["shops"],` + port, "shop"},
		{pinned + `"publish":[{"port":80,"nodes":"pools"}]`, "db office"},
		{pinned + `"publish":[{"port":80,"nodes":"all"}]`, "db gateway office shop"},
		{pinned + port, "db"},
	} {
		w.put(services.Store, services.DefinitionKeyPrefix+"web", json.RawMessage(`{"app":{`+c[0]+`}}`))
		expect("web.muster", c[1])
	}
	w.setAttribute("office", "disk", "ssd")
	w.setAttribute("db", pool.Attribute, "shops")
	expect("web.muster", "office")

	const pods = "pods.k." + netmap.VIPDomain
	w.put(exposed.Store, pods, exposed.Service{Name: pods, Published: []route.Published{{Port: 81}}, Pools: []string{"shops"}})
	expect(pods, "db shop")
}
