package services

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// newLargeWorld returns a world with 200 nodes.
func newLargeWorld(t *testing.T) *world {
	w := newWorld(t)
	w.perform("nodes " + strings.Join(numberedHosts(200), " "))
	return w
}

// wantedHosts returns the hosts whose offers a service requests, and whether it requests all.
func (w *world) wantedHosts(id string) (hosts []string, all bool) {
	for want := range w.s.services[id].wants {
		all = all || want.Agent == ""
		hosts = append(hosts, strings.TrimPrefix(want.Agent, "agent-"))
	}
	slices.Sort(hosts)
	return hosts, all
}

func (w *world) offerWanted(id string) {
	hosts, _ := w.wantedHosts(id)
	w.perform("offer " + strings.Join(hosts, ",") + " " + roomyOffer)
}

func TestShortlistGrowsUntilAllOffersAreRequested(t *testing.T) {
	w := newLargeWorld(t)
	w.perform(`run :: {"id":"/web","cmd":"x"}`)
	for _, want := range []int{3, 48} {
		if hosts, all := w.wantedHosts("/web"); all || len(hosts) != want {
			t.Fatalf("the service requests the offers of %q, want %d nodes", hosts, want)
		}
		w.perform("wait 900ms")
	}
	if hosts, all := w.wantedHosts("/web"); !all {
		t.Errorf("after two rounds, the service requests only the offers of %q", hosts)
	}
}

func TestShortlistsTakeTurnsAndSkipUnsuitableNodes(t *testing.T) {
	w := newLargeWorld(t)
	w.perform(`run :: {"id":"/a","cmd":"x"} ;; {"id":"/b","cmd":"x"} ;; ` +
		`{"id":"/c","cmd":"x","constraints":[["hostname","IS","n77"]]}`)
	a, _ := w.wantedHosts("/a")
	b, _ := w.wantedHosts("/b")
	if slices.ContainsFunc(a, func(host string) bool { return slices.Contains(b, host) }) {
		t.Errorf("two services request %q and %q, want different nodes", a, b)
	}
	if c, _ := w.wantedHosts("/c"); !slices.Equal(c, []string{"n77"}) {
		t.Errorf("a service with a constraint requests %q, want n77", c)
	}
}

func TestScalingInStepsSpreadsOverAllNodes(t *testing.T) {
	w := newLargeWorld(t)
	w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"instances":0}`)
	for _, instances := range []string{"70", "140", "200", "230"} {
		w.perform("scale /web " + instances)
		w.offerWanted("/web")
		w.finishTransitions()
	}
	sv := w.s.services["/web"]
	counts := countByAgent(sv.sortedInstances())
	if most := slices.Max(slices.Collect(maps.Values(counts))); len(counts) != 200 || most != 2 {
		t.Errorf("%d instances run on %d nodes, and up to %d on one", len(sv.Instances), len(counts), most)
	}
}

func TestFirstOffersDoNotGetAllInstances(t *testing.T) {
	w := newLargeWorld(t)
	w.perform(`run :: {"id":"/web","cmd":"x","cpus":0.01,"mem":1,"instances":400}`, "offer n1,n2 "+roomyOffer)
	if got := len(w.s.tasks); got != 4 {
		t.Errorf("%d instances have started on the first two offers, want 4", got)
	}

	// The other nodes are full.
	if got := w.perform("wait 8s"); !strings.Contains(got, "revive") {
		t.Errorf("the declined offers were not requested again:\n%s", got)
	}
	w.perform("offer n1,n2 " + roomyOffer)
	if got := len(w.s.tasks); got != 400 {
		t.Errorf("%d instances have started after the last round, want 400", got)
	}
}

func TestRestartRequestsOfferOfItsOwnNode(t *testing.T) {
	const volume = `,"container":{"volumes":[{"containerPath":"d","persistent":{"size":1}}]}`
	for volumes, most := range map[string]int{"": 4, volume: 1} {
		w := newLargeWorld(t)
		w.perform(`run :: {"id":"/web","cmd":"x"` + volumes + `}`)
		w.perform("offer n150 " + roomyOffer + " role=" + w.s.App("/web").Role)
		w.perform("is web#1 RUNNING", "wait 1m", "is web#1 FAILED", "wait 1100ms")
		if hosts, _ := w.wantedHosts("/web"); !slices.Contains(hosts, "n150") || len(hosts) > most {
			t.Errorf("the service requests the offers of %q, want n150 among at most %d", hosts, most)
		}
	}
}

// changeAgent replaces the record of a host's agent, and leaves the others as they are.
func (w *world) changeAgent(host string, change func(*registry.Agent)) {
	w.members = slices.Clone(w.members)
	for n, a := range w.members {
		if a.GetInfo().GetHostname() == host {
			w.members[n] = proto.CloneOf(a)
			change(w.members[n])
		}
	}
}

func (w *world) setRack(rack string, hosts ...string) {
	label := &mesos.Attribute{Name: new("rack"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: &rack}}
	for _, host := range hosts {
		w.changeAgent(host, func(a *registry.Agent) { a.Info.Attributes = []*mesos.Attribute{label} })
	}
}

// offerWithLabels sends one batch of offers that have the attributes of the agents' records.
func (w *world) offerWithLabels(hosts ...string) {
	batch := &scheduler.Event_Offers{}
	for _, a := range w.members {
		if host := a.GetInfo().GetHostname(); slices.Contains(hosts, host) {
			o := w.offered([]string{"offer", host, roomyOffer})[0]
			o.Attributes = a.GetInfo().GetAttributes()
			batch.Offers = append(batch.Offers, o)
		}
	}
	w.handle(&scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: batch})
	w.take()
}

// In each case, the first instance runs on n0, and only n199 is in another rack when the second one starts.
func TestShortlistUsesCurrentLabelsForConstraints(t *testing.T) {
	const unique, groupBy = `[["rack","UNIQUE"]]`, `[["rack","GROUP_BY"]]`
	for name, c := range map[string]struct {
		before, after       string // the constraints
		firstRack, lastRack string // of n0 and n199 at first
		failover            bool
	}{
		"the instance's node is relabelled":        {unique, unique, "c", "b", false},
		"a constraint is added under a new leader": {"[]", unique, "a", "b", true},
		"another node is relabelled":               {groupBy, groupBy, "a", "a", false},
	} {
		w, hosts := newLargeWorld(t), numberedHosts(200)
		w.setRack("a", hosts...)
		w.setRack(c.firstRack, "n0")
		w.setRack(c.lastRack, "n199")
		w.perform(`run :: {"id":"/web","cmd":"x","constraints":` + c.before + `}`)
		w.offerWithLabels("n0")
		w.offerWithLabels(hosts...)
		w.perform("is web#1 RUNNING", "wait 1m")

		w.setRack("a", "n0")
		w.setRack("b", "n199")
		if c.failover {
			w.perform("lead", "is web#1 RUNNING")
		}
		w.s.nextCandidate = 0 // the turn of n199 comes last
		w.perform(`change /web :: {"instances":2,"constraints":` + c.after + `}`)
		wanted, _ := w.wantedHosts("/web")
		w.offerWithLabels(wanted...)
		if got := w.agents[w.ids["web#2"]]; got != "agent-n199" {
			t.Errorf("%s: the second instance has started on %q, want n199", name, got)
		}
	}
}
