package rules

import (
	"errors"
	"fmt"
	"testing"

	"muster/node/netmap"
)

func TestEgressRulesLastAsLongAsTheAddress(t *testing.T) {
	m, f, attached := newMap(), &fakeNode{}, true
	m.Groups = map[string]*netmap.Group{"/shop": {Egress: []string{"10.0.0.1"}}, "/later": {Egress: []string{"new syntax"}}}
	f.maps.set(m)
	u := New(Config{
		Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load,
		HasAddress: func(string) bool { return attached },
		Tasks: func() []LocalTask {
			return []LocalTask{{Path: "/later/web", Container: "recovered"}, {Path: "/shopping/web", Container: "free"}}
		},
	})
	expect := func(err error, want string) {
		t.Helper()
		applied, got := f.applied.load(), ""
		for _, e := range applied[len(applied)-1].Egress {
			got += fmt.Sprint(e.Containers, len(e.Allowed))
		}
		if err != nil || got != want {
			t.Errorf("got the containers and rule counts %q, want %q; error: %v", got, want, err)
		}
	}
	task := LocalTask{Path: "/shop/a/report", Job: true, Container: "new"}
	expect(u.Protect(task), "[recovered] 0[new] 1")
	_, err := u.apply()
	expect(err, "[recovered] 0[new] 1")
	attached = false
	_, err = u.apply()
	expect(err, "[recovered] 0[] 1")
	delete(m.Groups, "/later")
	_, err = u.apply()
	expect(err, "[] 1")

	f.failure.set(errors.New("the node has left the cluster network"))
	if u.Protect(task) == nil {
		t.Error("the task may start without its rules")
	}
}

func TestLostMapLeavesTheFiltersOfRunningContainers(t *testing.T) {
	for attached, want := range map[bool]int{true: 0, false: 1} {
		f := &fakeNode{}
		f.maps.set(&netmap.Map{})
		_, err := New(Config{
			Kernel: f, Maps: f, Unreachable: f.unreachable.get, Containers: f.containers.load,
			HasAddress: func(string) bool { return attached }, Tasks: func() []LocalTask { return make([]LocalTask, 1) },
		}).apply()
		if got := len(f.applied.load()); err != nil || got != want {
			t.Errorf("attached %t: got %d changes of the kernel, want %d; error: %v", attached, got, want, err)
		}
	}
}
