package containers

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// Tasks of every kind run in their own user namespaces, and are recovered after a daemon restart.
func TestTasksInUserNamespaces(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--user-namespaces", "on"}})
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	pids, _ := f.LaunchEveryKind(t, d, "")
	users := func(pid any) string {
		name, err := os.Readlink(fmt.Sprintf("/proc/%v/ns/user", pid))
		if err != nil {
			t.Fatal(err)
		}
		return name
	}
	for id, pid := range pids {
		if users(pid) == users("self") {
			t.Errorf("task %s runs in the host's user namespace, want a separate one", id)
		}
	}
	d.Kill()
	d.MustStart()
	c.AwaitLeader()
	id := f.Session.FrameworkID()
	f = e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
	e2e.Reconcile(t, f, slices.Sorted(maps.Keys(pids))...)
}
