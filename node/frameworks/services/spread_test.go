package services

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
)

const largeResources = " cpus:64;mem:4096;disk:1000;ports:[31000-31010] role=services"

func replicaDefinition(id, image string, instances int) string {
	return fmt.Sprintf(`{"id":%q,"instances":%d,"container":{"type":"DOCKER","docker":{"image":%q},`+
		`"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`, id, instances, image)
}

// forEachReplicaSet runs a test with three replicas that wait for offers: of one service, and of three.
func forEachReplicaSet(t *testing.T, test func(*testing.T, moveWorld)) {
	for name, definitions := range map[string][]string{
		"instances": {replicaDefinition("/kv1", "etcd", 3)},
		"services": {
			replicaDefinition("/kv1", "etcd", 1), replicaDefinition("/kv2", "etcd", 1),
			replicaDefinition("/kv3", "etcd", 1),
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := moveWorld{newWorld(t)}
			w.steps("lead", "nodes a b c d", "run :: "+strings.Join(definitions, " ;; "))
			test(t, w)
		})
	}
}

// startReplicas offers the hosts, and reports all tasks as running.
func (w moveWorld) startReplicas(hosts string) {
	w.steps("offer " + hosts + moveResources)
	for task := range w.ids {
		w.steps("is " + task + " RUNNING")
	}
	w.steps("wait 1m")
}

// wantReplicas takes one host for each replica.
func (w moveWorld) wantReplicas(hosts ...string) {
	w.t.Helper()
	want := map[string]int{}
	for _, host := range hosts {
		want["agent-"+host]++
	}
	if got := countReplicas(w.s.services["/kv1"].replicaSet()...); !maps.Equal(got, want) {
		w.t.Fatalf("got the replicas %v, want %v", got, want)
	}
}

func TestSimilarServicesAreReplicas(t *testing.T) {
	key := func(text string) replicaKey {
		id, image, _ := strings.Cut(text, " ")
		a, err := defined(replicaDefinition(id, image, 1))
		if err != nil {
			t.Fatal(err)
		}
		return replicaKeyOf(a)
	}
	for pair, want := range map[[2]string]bool{
		{"/p/etcd1 etcd:1", "/p/etcd2 etcd:2"}:   true,
		{"/p/zk-a zk", "/p/zk-b zk@sha256:0"}:    true,
		{"/p/db pg", "/p/db-replica-1 pg"}:       true,
		{"/p/orders-db pg", "/p/users-db pg"}:    false,
		{"/p1/db pg", "/p2/db pg"}:               false,
		{"/p/db1 r:5000/pg", "/p/db2 r:5000/my"}: false,
	} {
		if got := key(pair[0]) == key(pair[1]); got != want {
			t.Errorf("%q: got %t, want %t", pair, got, want)
		}
	}
}

func TestReplicasWaitBrieflyForOtherNodes(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.cluster.Unoffered = func() []placement.Machine {
			return []placement.Machine{w.machineWith("a"), w.machineWith("b"), w.machineWith("c")}
		}
		w.steps("wait 1s", "offer a"+largeResources, "offer b"+moveResources)
		w.wantReplicas("a", "b")
		w.steps("wait 8s", "offer a"+largeResources)
		w.wantReplicas("a", "a", "b")
	})
}

func TestReplicasDoNotWaitForUnsuitableNodes(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.cluster.Unoffered = func() []placement.Machine {
			return []placement.Machine{w.machineWith("a"), w.machineWith("b"), w.machine("c", "cpus:4;mem:1")}
		}
		w.steps("wait 1s", "offer b cpus:0.1 role=services", "offer a"+largeResources)
		w.wantReplicas("a", "a", "a")
	})
}

func TestDrainSpreadsReplicas(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.startReplicas("a")
		machines := []placement.Machine{w.machine("b", largeResources), w.machineWith("c"), w.machineWith("d")}
		for _, sv := range w.s.services {
			for _, i := range sv.sortedInstances() {
				r := storage.MoveRequest{Kind: storage.Relocation, Service: sv.id, Index: &i.Index}
				_, err := w.s.Storage().StartMove(w.now, r, machines)
				w.must(err)
			}
		}
		w.wantReplicas("b", "c", "d")
	})
}

func TestColocationSuggestsAMoveThatIsAccepted(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.startReplicas("a,b")
		machines := []placement.Machine{w.machineWith("a"), w.machineWith("b"), w.machine("c", "cpus:4;mem:1")}
		if got := w.s.Colocations(w.now, machines); got != nil {
			t.Fatalf("got %+v, although no move helps", got)
		}

		machines = append(machines, w.machineWith("d"))
		got := w.s.Colocations(w.now, machines)
		if len(got) != 1 || got[0].Count != 2 || got[0].Total != 3 {
			t.Fatalf("got %+v, want one set with 2 of 3 on a node", got)
		}
		c := got[0]
		r := storage.MoveRequest{Kind: storage.Relocation, Service: c.Service, Index: &c.Index, Agent: c.ToAgent}
		_, err := w.s.Storage().StartMove(w.now, r, machines)
		w.must(err)
		w.wantReplicas("a", "b", "d")
		if got := w.s.Colocations(w.now, machines); got != nil {
			t.Errorf("got %+v during the move", got)
		}
	})
}

func TestNoMoveIsSuggestedWhileAReplicaIsDown(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.startReplicas("a,b")
		w.steps("is kv1#1 FAILED")
		if got := w.s.Colocations(w.now, []placement.Machine{w.machineWith("d")}); got != nil {
			t.Errorf("got %+v", got)
		}
	})
}

func TestReplicaSetsFollowTheDefinitions(t *testing.T) {
	forEachReplicaSet(t, func(t *testing.T, w moveWorld) {
		w.startReplicas("a,b,c")
		w.steps("lead")
		w.wantReplicas("a", "b", "c")
		for id := range w.s.services {
			w.steps("stop " + id + " force")
		}
		if len(w.s.replicaSets) > 0 {
			t.Errorf("the sets of deleted services remain: %v", w.s.replicaSets)
		}
	})
}
