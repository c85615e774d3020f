package browse

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/node/api/nodetable"
	"muster/node/fleet/selector"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

type tablePage struct {
	nodetable.Notes
	Rows []nodetable.Row
}

// newTableRig adds shops to a rig. The till fails in shop1, and shop2 has been offline for two hours.
func newTableRig(t *testing.T, shops int) (*rig, *nodetable.Facts) {
	r, members := newRig(t), make([]Member, shops)
	facts := &nodetable.Facts{Members: map[string]nodetable.Member{}, Services: map[string][]nodetable.Service{}}
	for i := range members {
		name, peer, agent := fmt.Sprint("shop", i), fmt.Sprint("p", i), fmt.Sprint("S", i)
		members[i] = Member{Peer: peer, Name: name, AgentID: agent, Alive: i != 2, Site: fmt.Sprint("town", i)}
		node := selector.Node{Peer: peer, Name: name, Pool: "shops", Labels: map[string]string{"odd": fmt.Sprint(i % 2)}}
		facts.Members[peer] = nodetable.Member{
			Pool: node.Pool, Labels: node.Labels,
			Matches: func(s nodetable.Selector) bool {
				return selector.Selector{Nodes: s.Nodes, Pools: s.Pools, Labels: s.Labels}.Matches(node)
			},
			Machine: nodetable.Machine{
				Version: fmt.Sprint("v", i, "+abc"), OS: fmt.Sprint("Debian ", i), Disk: nodetable.Disk{Used: int64(i), Size: 4},
			},
		}
		facts.Services[agent] = []nodetable.Service{{ID: "/kiosk", Health: nodetable.Healthy}}
	}
	members[2].LastSeen = time.Now().Add(-2 * time.Hour)
	facts.Services["S1"] = append(facts.Services["S1"], nodetable.Service{ID: "/till", Health: nodetable.Unhealthy})
	r.cfg.Members = func() []Member { return members }
	r.cfg.Facts = func(context.Context) *nodetable.Facts { return facts }
	return r, facts
}

func (r *rig) checkTable(cases map[string]string) {
	r.t.Helper()
	for query, want := range cases {
		var page tablePage
		var got []string
		if code := r.get("node-table?"+query, &page); code != http.StatusOK {
			got = append(got, fmt.Sprint(code))
		}
		for _, row := range page.Rows {
			got = append(got, row.Name)
		}
		for _, name := range page.Unmatched {
			got = append(got, "!"+name)
		}
		if strings.Join(got, " ") != want {
			r.t.Errorf("%s: got %v, want %s", query, got, want)
		}
	}
}

func TestNodeTableFiltersByEachColumn(t *testing.T) {
	r, _ := newTableRig(t, 3)
	r.checkTable(map[string]string{
		"pool=shops": "shop0 shop1 shop2", "pool=other": "", "name=shop0,p1&name=typo": "shop0 shop1 !typo",
		"label=odd=0": "shop0 shop2", "label=odd=0&state=online": "shop0", "site=town1": "shop1", "role=voter": "",
		"version=v2": "shop2", "os=debian+2": "shop2", "disk=50": "shop2", "offline_for=1h": "shop2", "offline_for=1d": "",
		"version=v2%2Babc": "shop2", "version=v2%2Bdef": "",
		"health=unhealthy": "shop1", "health=unknown": "shop2", "service=kiosk&health=healthy": "shop0 shop1",
		"service=till&name=shop0": "!shop0", "search=odd=1+till": "shop1", "sort=health": "shop1 shop2 shop0",

		"name=": "400", "site=a,": "400", "label=odd": "400", "label=odd=0,odd=1": "400", "helth=unhealthy": "400",
		"health=ill": "400", "disk=101": "400", "offline_for=0s": "400",
	})
}

func TestNodeTableRejectsFiltersThatItCannotApply(t *testing.T) {
	r, facts := newTableRig(t, 3)
	facts.Services, facts.Err = nil, errors.New("no leader")
	r.checkTable(map[string]string{"label=odd=1": "shop1", "health=unhealthy": "503", "service=till": "503"})
	facts.Members = nil
	r.checkTable(map[string]string{"label=odd=1": "503", "state=offline": "shop2"})
}

func TestNodeCannotJoinASelectionByPublishingAName(t *testing.T) {
	r, _ := newTableRig(t, 3)
	r.cfg.Members()[1].Name = "shop0"
	r.checkTable(map[string]string{"name=shop0": "shop0"})
}

func TestSiteIsSelectedWithoutItsNumberOfNodes(t *testing.T) {
	r, _ := newTableRig(t, 3)
	r.cfg.Members()[0].Site, r.cfg.Members()[1].Site = "", ""
	r.checkTable(map[string]string{"site=shop0+%2B1": "shop0 shop1", "site=shop0": "shop0 shop1", "site=shop1": ""})
}

func TestNodeTableAllocatesLittleForEachNode(t *testing.T) {
	const nodes = 5000
	r, _ := newTableRig(t, nodes)
	perNode := testing.AllocsPerRun(1, func() {
		r.checkTable(map[string]string{"label=odd=1&health=unhealthy": "shop1"})
	}) / nodes
	if t.Logf("%.1f allocations for each node", perNode); perNode > 25 {
		t.Error("want at most 25")
	}
}

func TestNodeTableListsFilterValuesOfVisibleServices(t *testing.T) {
	_, facts := newTableRig(t, 3)
	c := &cluster{facts: facts, seesService: func(id string) bool { return id == "/till" }}
	got := c.filterValues([]*nodeRow{
		{Agent: "S0", Pool: "shops", Labels: []string{"odd=1"}},
		{Agent: "S1", Pool: "shops", Labels: []string{"odd=0"}},
	})
	if want := "map[label:[odd=0 odd=1] pool:[shops] service:[/till]]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestNodeTableSearchesIDsOnlyForLongWords(t *testing.T) {
	r, _ := newTableRig(t, 3)
	r.cfg.Members()[0].Peer = "12D3KooWTiLL"
	r.checkTable(map[string]string{"search=till": "shop1", "search=KooWTiLL": "shop0"})
}

func TestSiteWithAFailingServiceIsDegraded(t *testing.T) {
	r, facts := newTableRig(t, 3)
	facts.Services["S2"] = facts.Services["S1"] // that site stays down
	var page struct{ Rows []siteRow }
	if r.get("sites?state=degraded", &page); len(page.Rows) != 1 || page.Rows[0].ID != "town1" || page.Rows[0].Unhealthy != 1 {
		t.Errorf("got %+v", page.Rows)
	}
}

func TestNodeStaysDrainedWhileItIsOffline(t *testing.T) {
	r, facts := newTableRig(t, 3)
	r.cfg.Members()[1].Alive = false
	for _, id := range []string{"S0", "S1"} {
		r.view.Apply(view.AgentEvent(&master.Response_GetAgents_Agent{
			AgentInfo:               &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}},
			DrainInfo:               &mesos.DrainInfo{State: mesos.DrainState_DRAINED.Enum()},
			EstimatedDrainStartTime: &mesos.TimeInfo{Nanoseconds: new(int64(7e9))},
		}))
	}
	unregistered := facts.Members["p2"]
	unregistered.OutOfService = nodetable.Drained
	facts.Members["p2"] = unregistered
	r.checkTable(map[string]string{
		"state=drained": "shop0 shop1 shop2", "state=offline": "shop1 shop2", "state=draining": "", "id=S0,p2": "shop0 shop2",
	})

	var page struct{ Rows []nodeRow }
	r.get("node-table?id=S0", &page)
	if got := page.Rows[0].Since; got != 7 {
		t.Errorf("the node is drained since %v, want the start of the drain", got)
	}
}
