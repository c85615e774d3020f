package rules

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

func TestNewTaskIsProtectedBeforeTheMapListsIt(t *testing.T) {
	db, web := service("/shop/db", "10.214.0.1"), service("/shop/web", "10.214.0.2", backend("10.213.1.2", netmap.Ready))
	db.AllowFrom = []string{"/shop/web"}
	m := newMap(db, web, service("/bank/web", "10.214.0.3", backend("10.213.1.3", netmap.Ready)))
	m.Groups = map[string]*netmap.Group{"/bank": {Isolated: true}, "/shop": {}}
	for _, c := range []struct {
		task LocalTask
		want string
	}{
		{LocalTask{Path: "/shop/db"}, "[10.213.1.2]"},
		{LocalTask{Path: "/shop/new", Restricted: true}, "[]"},
		{LocalTask{Path: "/bank/a/new"}, "[10.213.1.3]"},
		{LocalTask{Path: "/bank/report", Job: true}, "[10.213.1.3]"},
		{LocalTask{Path: "/shop/new"}, "open"},
		{LocalTask{Path: "/shop/new", Group: "/shop"}, "[10.213.1.2]"},
		{LocalTask{Path: "/shop/web", Group: "/shop", Job: true}, "[10.213.1.2]"},
		{LocalTask{Path: "/shop/web", Group: "/shop"}, "open"}, // it has allowAll
		{LocalTask{Path: "/shop/db", Job: true}, "open"},
		{LocalTask{Path: "/shop/web", Backend: web.Backends[0].Task, Restricted: true}, "open"}, // allowFrom was removed
	} {
		f := &fakeNode{}
		f.maps.set(m)
		err := New(Config{
			Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load,
			Tasks: func() []LocalTask { return []LocalTask{c.task} },
		}).Protect(c.task)
		got := "open"
		for _, spec := range f.applied.load() {
			got = fmt.Sprint(spec.Restrictions[0].Sources)
		}
		if err != nil || got != c.want {
			t.Errorf("%+v admits %s, want %s; error: %v", c.task, got, c.want, err)
		}
	}
}

func TestNewTaskOfATeamReachesItsLocalServersImmediately(t *testing.T) {
	db := service("/shop/db", "10.214.0.1", backend("10.213.1.2", netmap.Ready))
	db.AllowFrom = []string{"/shop"}
	spec := Convert(newMap(db), Conditions{Tasks: []LocalTask{
		{Backend: "a", Path: "/shop/report", Job: true, Group: "/shop", Address: ip("10.213.1.3")},
		{Backend: "b", Path: "/bank/report", Job: true, Group: "/bank", Address: ip("10.213.1.4")},
	}})
	if got := fmt.Sprint(spec.Restrictions[0].Sources); got != "[10.213.1.2 10.213.1.3]" {
		t.Errorf("the database admits %s, want itself and its team's job", got)
	}
}

func TestRulesOfTaskThatWasNeverListedAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, tasks := &fakeNode{}, &signal[[]LocalTask]{}
		f.maps.set(newMap())
		u := New(Config{Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load, Tasks: tasks.load})
		go u.Run(t.Context())
		synctest.Wait()
		tasks.set([]LocalTask{{Path: "/db", Container: "a", Restricted: true}})
		if err := u.Protect(tasks.load()[0]); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		tasks.set(nil)
		if _, spec := f.after(5 * time.Second); len(spec.Restrictions) > 0 {
			t.Errorf("got %+v, want no restrictions", spec.Restrictions)
		}
	})
}

func TestHostPortsOpenBeforeTheMapListsTheirTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, tasks := &fakeNode{status: cluster.Status{PortsOnly: true}}, &signal[[]LocalTask]{}
		web := service("/web", "10.214.0.1", backend("10.213.1.2", netmap.Ready))
		f.maps.set(newMap(web))
		u := New(Config{
			Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load, Tasks: tasks.load,
		})
		go u.Run(t.Context())
		synctest.Wait()

		port := func(number uint16) []cluster.Port { return []cluster.Port{{Protocol: "tcp", Number: number}} }
		tasks.set([]LocalTask{
			{Path: "/web", Backend: "new", HostPorts: port(31000)},
			{Path: "/web", Backend: web.Backends[0].Task, HostPorts: port(31001)},
			{Path: "/report", Backend: "job", Job: true, HostPorts: port(31002)},
		})
		if err := u.Protect(tasks.load()[0]); err != nil {
			t.Fatal(err)
		}
		if _, spec := f.after(0); !slices.Equal(spec.TaskPorts, port(31000)) {
			t.Errorf("got the ports %v, want only that of the unlisted instance", spec.TaskPorts)
		}
		tasks.set(nil)
		if _, spec := f.after(5 * time.Second); len(spec.TaskPorts) > 0 {
			t.Errorf("the ports %v stay open after the task has exited", spec.TaskPorts)
		}
	})
}

func TestProtectFailsOnlyIfTheTaskLacksItsRules(t *testing.T) {
	f, tasks := &fakeNode{}, &signal[[]LocalTask]{}
	f.maps.set(newMap())
	u := New(Config{Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load, Tasks: tasks.load})
	for _, c := range []struct {
		restricted    bool
		failure, want error
	}{
		{true, cluster.ErrStaleRules, cluster.ErrStaleRules},
		{true, errors.New("failed to add a route"), nil},
		{false, cluster.ErrStaleRules, nil},
	} {
		f.failure.set(c.failure)
		if err := u.Protect(LocalTask{Path: "/db", Restricted: c.restricted}); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
