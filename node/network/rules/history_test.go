package rules

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"muster/node/netmap"
)

func TestFormerAddressLeadsToTheSameReplica(t *testing.T) {
	// Each container has the form "INDEX ADDRESS STATE".
	member := func(id, network string, containers ...string) *netmap.Service {
		s := service(id, "10.214.0.1")
		s.Compose = &netmap.Compose{Group: path.Dir(id), Networks: []string{network}, Tenant: true}
		for _, text := range containers {
			f := strings.Fields(text)
			b := backend("10.213."+f[1], netmap.State(f[2]))
			b.Index = new(int(f[0][0] - '0'))
			s.Backends = append(s.Backends, b)
		}
		return s
	}
	app := func(containers ...string) *netmap.Service { return member("/shop/app", "front", containers...) }
	dir, unreachable := t.TempDir(), map[netmap.NodeID]bool{}
	observe := func(m *netmap.Map) addressHistory { // restarts the daemon for each version
		f := newHistoryFile(dir)
		if err := f.load(); err != nil {
			t.Fatal(err)
		}
		h := f.observe(m, nil)
		if err := f.save(); err != nil {
			t.Fatal(err)
		}
		return h
	}
	expect := func(when, want string, services ...*netmap.Service) {
		t.Helper()
		m := newMap(append(services, member("/shop/proxy", "front", "0 1.2 ready"),
			member("/shop/db", "back", "0 1.3 ready"), member("/blog/web", "front", "0 1.4 ready"))...)
		all := Convert(m, Conditions{history: observe(m), Unreachable: unreachable}).Separations
		if got := strings.ReplaceAll(fmt.Sprint(all[0].Redirects), "10.213.", ""); got != "map["+want+"]" {
			t.Errorf("%s: got %s, want %s", when, got, want)
		}
		if len(all[1].Redirects)+len(all[2].Redirects) > 0 {
			t.Errorf("%s: containers that cannot resolve the service are redirected: %v", when, all[1:])
		}
	}
	expect("start", "", app("0 2.2 ready", "1 2.3 unready"))
	expect("successor starts", "", app("0 2.2 draining", "0 3.2 unready", "1 2.3 ready"))
	expect("successor is ready", "2.2:3.2", app("0 2.2 draining", "0 3.2 ready", "1 2.3 ready"))
	expect("one replica stops", "2.2:3.2 2.3:invalid IP", app("0 3.2 ready"))
	observe(&netmap.Map{})
	back := app("0 2.2 unready", "1 2.3 ready")
	expect("moved back", "3.2:2.2", back)
	unreachable[back.Backends[0].Node] = true
	expect("its node does not respond", "2.2:invalid IP 2.3:invalid IP 3.2:invalid IP", back)
	clear(unreachable)
	expect("another tenant has the address", "3.2:2.2", back, member("/blog/db", "front", "0 3.2 ready"))
	expect("the project has the address", "", back, member("/shop/new", "front", "0 3.2 ready"))
	if h := observe(newMap(back)); len(h) > 0 {
		t.Errorf("a node without clients keeps %v", h)
	}
}

func TestFormerAddressIsNotRedirectedOnceAJobOfTheProjectHasIt(t *testing.T) {
	project := func(group string) *netmap.Compose {
		return &netmap.Compose{Group: group, Networks: []string{"default"}}
	}
	former := backend("10.213.2.2", netmap.Ready)
	app := service("/shop/app", "10.214.0.1")
	app.Compose, app.Backends = project("/shop"), []netmap.Backend{backend("10.213.1.2", netmap.Ready)}
	before := addressHistory{"/shop": {former.Address: {Service: app.Name}}}
	for group, want := range map[string]bool{"/shop": false, "/blog": true} {
		m := newMap(app)
		m.JobTasks = map[string]*netmap.JobTask{former.Task: {Backend: former, Path: group + "/job", Compose: project(group)}}
		redirects := Convert(m, Conditions{history: before.next(m, nil)}).Separations[0].Redirects
		if _, got := redirects[former.Address]; got != want {
			t.Errorf("a job of %s has the address: redirected = %v, want %v", group, got, want)
		}
	}
}
