package services

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

const (
	inProject      = `"labels":{"muster.compose.project":"p"}`
	dockerService  = `{"id":"/w","container":{"type":"DOCKER","docker":{"image":"x"}},`
	layerResources = " cpus:8;mem:4096;disk:999;ports:[31000-32000]"
)

func (w *world) layerOf(n int) string {
	w.t.Helper()
	task, ok := w.infos[fmt.Sprint("w#", n)].(*mesos.TaskInfo)
	if !ok {
		w.t.Fatalf("task %d was not launched", n)
	}
	return tasklabel.Value(task.GetLabels(), tasklabel.WritableLayer)
}

// playOffers plays the steps in a comma-separated list. A host's name stands for its offer.
func (w *world) playOffers(steps string) (out string) {
	for step := range strings.SplitSeq(steps, ", ") {
		if len(step) == 1 {
			out += w.playLines("wait 5s", "offer "+step+layerResources)
		} else {
			out += w.playLines(step)
		}
	}
	return out
}

func TestLayerLastsUntilContainerIsRecreated(t *testing.T) {
	stopFor := func(value string) string {
		return `change /w :: {"instances":0,"labels":{"muster.compose.project":"p","muster.compose.stopped":"` + value +
			`"}}, is w#1 KILLED, change /w :: {"instances":1,` + inProject + `}, a`
	}
	for steps, kept := range map[string]bool{
		"is w#1 FAILED, b, a": true,
		"is w#1 FAILED, a, is w#2 RUNNING, is w#2 FAILED, b, b, b, a": true,
		"end w#1, a, is w#1 KILLED, b, a":                             true,
		"scale /w 0, is w#1 KILLED, lead, scale /w 1, b, a":           true,
		stopFor("restarting"):                                         true,

		stopFor("true"): false,
		`change /w :: {"cmd":"new"}, is w#1 FAILED, a`:                         false,
		"restart /w, a, is w#2 RUNNING, is w#1 KILLED":                         false, // both tasks run for a while
		"is w#1 FAILED, b, wait 1m, b":                                         false,
		"is w#1 FAILED, nodes a=unreachable b, b":                              false,
		"stop /w, is w#1 KILLED, run :: " + dockerService + inProject + "}, a": false,
	} {
		w := newWorld(t)
		out := w.playOffers("nodes a b, run :: " + dockerService + inProject + "}, a, is w#1 RUNNING, " + steps)
		first, last := w.layerOf(1), w.layerOf(max(w.launches, 2))
		if obsolete := w.s.ObsoleteLayers([]string{first}); (first == last) != kept || (len(obsolete) == 0) != kept {
			t.Errorf("got the layers %q and %q, with %q obsolete:\n%s", first, last, obsolete, out)
		}
	}
}

func TestScalingDownDeletesOnlyTheRemovedReplicasLayer(t *testing.T) {
	w := newWorld(t)
	w.playOffers("nodes a, run :: " + dockerService + inProject + `,"instances":2}, a, is w#1 w#2 RUNNING, ` +
		"shrink w#1, is w#1 KILLED, scale /w 0, is w#2 KILLED, scale /w 1, a")
	if len(w.s.ObsoleteLayers([]string{w.layerOf(1)})) != 1 || w.layerOf(3) != w.layerOf(2) {
		t.Errorf("got the layers %v", w.s.services["/w"].layers)
	}
	if w.s.recoverer.current = (&recovery.State{}); len(w.s.ObsoleteLayers([]string{"unknown"})) > 0 {
		t.Error("a recovered state deletes a layer that it does not know")
	}
}

func TestGlobalServiceFindsItsLayersAfterStop(t *testing.T) {
	w := newWorld(t)
	start := "run :: " + dockerService + inProject + `,"mode":"global"}`
	w.playOffers("nodes a b, " + start + ", a, b, is w#1 w#2 RUNNING, run :: " + dockerService + inProject +
		`,"instances":0}, is w#1 w#2 KILLED, ` + start + ", b, a")
	if w.layerOf(3) != w.layerOf(2) || w.layerOf(4) != w.layerOf(1) {
		t.Errorf("got the layers %v", w.s.services["/w"].layers)
	}
}

func TestDefinitionCannotSelectLayer(t *testing.T) {
	w := newWorld(t)
	w.playOffers("run :: " + dockerService + `"labels":{"` + tasklabel.WritableLayer + `":"x"}}, a`)
	if w.layerOf(1) != "" {
		t.Errorf("got the layer %q", w.layerOf(1))
	}
}

func TestLayerOfStoppedServiceCountsTowardsQuota(t *testing.T) {
	w := newQuotaWorld(t)
	w.expect(1, 1, "run :: "+strings.Replace(dockerService, "/w", "/shop/w", 1)+inProject+`,"disk":100}`)
	w.expect(1, 0, w.all("/shop/w", "RUNNING"), "scale /shop/w 0", w.all("/shop/w", "KILLED"))
	if used := w.policy.Ledger.Used("/shop").ByName()["disk"]; used != 100 {
		t.Errorf("got %v MiB in use, want 100", used)
	}
}

// If a release changes the digest, every container loses its files at its next restart. New fields need omitempty.
func TestContainerDigestIsStable(t *testing.T) {
	a, err := defined(dockerService + unlimitedCheck + "}")
	if err != nil {
		t.Fatal(err)
	}
	if got := a.ContainerDigest(); got != "bd8f3b6b725f3b54438f6cb52defe424" {
		t.Errorf("got the digest %s", got)
	}
}

func TestFailingComposeServiceCreatesOneVolumeOnEachNode(t *testing.T) {
	w := newWorld(t)
	out := w.playOffers(`nodes a b, run :: {"id":"/w","cmd":"x",` + inProject +
		`,"container":{"type":"MESOS","volumes":[{"containerPath":"d","mode":"RW","persistent":{"size":9}}]}}`)
	for n, host := range []string{"a", "b", "b", "b"} {
		out += w.playLines("wait 10s", "offer "+host+layerResources+" role=services",
			fmt.Sprintf("is w#%d FAILED unlaunched", n+1))
	}
	if w.launches != 4 || len(w.volumes) != 2 {
		t.Errorf("want 4 launches on 2 volumes:\n%s", out)
	}
}

func TestRecoveryAdoptsReportedLayer(t *testing.T) {
	const newer = "7d444840-9dc0-41d1-b245-5ffdce74fad2"
	for name, c := range map[string]struct {
		reported, service, agent string // the last two own a stored layer with the reported ID
		adopted                  bool
	}{
		"newer":           {newer, "", "", true},
		"known":           {newer, "/w", "agent-a", true},
		"invalid":         {"x", "", "", false},
		"another service": {newer, "/other", "agent-a", false},
		"another node":    {newer, "/w", "agent-b", false},
	} {
		w := newWorld(t)
		w.playOffers("nodes a b, run :: " + dockerService + inProject + "}, a, is w#1 RUNNING")
		w.playLines(`run :: {"id":"/other","cmd":"x","instances":0}`)
		moveWorld{w}.recoverState()
		if c.service != "" {
			w.s.services[c.service].addLayer(&layer{ID: newer, Service: c.service, Agent: c.agent})
		}
		sv := w.s.services["/w"]
		id := sv.sortedInstances()[0].ID()
		w.s.survey(w.now, placement.Inventory{
			Peer: "a", Node: placement.Node{Agent: "agent-a", Host: "a"},
			Instances: []*placement.ReportedInstance{{
				Reservation: placement.Reservation{Instance: id}, Tasks: []string{placement.TaskID(id, 2)}, Incarnation: 2,
				Framework: w.s.recoverer.current.Framework, Running: true, Layer: c.reported,
			}},
		})
		w.s.Tick(w.now)
		if got := w.s.instance(id).Layer; (got != "") != c.adopted || c.adopted && sv.layers[newer] == nil {
			t.Errorf("%s: got the layer %q and the records %v", name, got, sv.layers)
		}
	}
}

func TestLayerOfRemovedServiceIsDeletedDuringRecovery(t *testing.T) {
	w := newWorld(t)
	w.playOffers("nodes a, run :: " + dockerService + inProject + "}, a, is w#1 RUNNING")
	moveWorld{w}.recoverState()
	w.playOffers("stop /w, is w#1 KILLED")
	if got := w.s.ObsoleteLayers([]string{"unknown", w.layerOf(1)}); len(got) != 1 || got[0] != w.layerOf(1) {
		t.Errorf("got the obsolete layers %q", got)
	}
}

func TestScalingDownKeepsRestartedFirstReplica(t *testing.T) {
	w := newWorld(t)
	out := w.playOffers("nodes a, run :: " + dockerService + inProject + `,"instances":2}, a, is w#1 w#2 RUNNING, ` +
		"is w#1 FAILED, a, is w#3 RUNNING, scale /w 1")
	if i := w.s.tasks[w.ids["w#3"]]; i.Index != 0 || i.Spare {
		t.Errorf("the first replica is removed:\n%s", out)
	}
}

func TestStartFirstServiceStaysUpForNewSecret(t *testing.T) {
	w := newWorld(t)
	w.s.images.pulling = false
	w.setSecret("/pw", false)
	w.playOffers("nodes a, run :: " + dockerService + inProject +
		`,"secrets":{"pw":{"source":"/pw"}},"env":{"PW":{"secret":"pw"}}}, a, is w#1 RUNNING`)
	w.setSecret("/pw", false)
	w.rollSecrets()
	if out := w.playOffers("a"); w.launches != 2 || !w.s.tasks[w.ids["w#1"]].Killed.IsZero() {
		t.Errorf("the replacement does not start first:\n%s", out)
	}
}

func TestGlobalServiceKeepsItsImageAcrossStop(t *testing.T) {
	for _, pushed := range []bool{true, false} {
		w := newPinWorld(t)
		w.s.images.pulling, w.cluster.IsPushed = false, func(string) bool { return pushed }
		run := strings.TrimSuffix(runTagged, "}") + `,"labels":{"muster.compose.project":"p"`
		w.playLines("nodes a")
		w.step(run+`},"mode":"global"}`, "one")
		w.current.Digest = "two"
		if marks := w.s.services["/web"].marks; !pushed {
			marks[len(marks)-1].PulledUntil = map[string]string{"web:prod": "9999"}
		}
		w.step(run + `,"muster.compose.suspended":"{}"},"instances":0}`)
		w.step(run+`},"mode":"global"}`, "one")
		w.step("restart /web", "two")
	}
}

func TestOriginalContainerContinuesAfterPartition(t *testing.T) {
	const outage = "a, is w#1 RUNNING, wait 1m, is w#1 UNREACHABLE, b, is w#2 RUNNING, wait 1h"
	for _, c := range []struct {
		fields, steps string
		kept          bool
	}{
		{inProject, "lead", true},
		{inProject + `,"killSelection":"OLDEST_FIRST"`, "wait 1s", true},
		{inProject, "is w#2 FAILED, b, is w#3 RUNNING, wait 1m", true},
		{inProject, `change /w :: {"cmd":"new"}, b, is w#3 RUNNING, wait 1m`, false},
		{inProject + `,"unreachableStrategy":{"expungeAfterSeconds":60}`, "wait 1s", false},
		{`"labels":{}`, "wait 1s", false},
	} {
		w := newWorld(t)
		out := w.playOffers("nodes a b, run :: " + dockerService + c.fields + "}, " + outage)
		if st, _, _ := w.s.Service(w.now, "/w"); len(st.Instances) != 1 {
			t.Errorf("%s: the status lists the replaced instance:\n%s", c.fields, out)
		}

		out += w.playOffers(c.steps)
		replacement := fmt.Sprint("w#", w.launches)
		out += w.playOffers("is " + replacement + " RUNNING, is w#1 RUNNING, wait 1m")
		if strings.Contains(out, "kill w#1") == c.kept || strings.Contains(out, "kill "+replacement) != c.kept {
			t.Errorf("%s, %s: the wrong instance was killed:\n%s", c.fields, c.steps, out)
		}
		if c.kept && len(w.s.ObsoleteLayers([]string{w.layerOf(1)})) > 0 {
			t.Errorf("%s, %s: the original's files are obsolete", c.fields, c.steps)
		}
	}
}

func TestReplicaStoppedDuringOutageStartsOnTheAvailableLayer(t *testing.T) {
	w := newWorld(t)
	w.playOffers("nodes a b, run :: " + dockerService + inProject + "}, a, is w#1 RUNNING, is w#1 UNREACHABLE, b, " +
		"is w#2 RUNNING, scale /w 0, is w#2 KILLED")
	w.s.services["/w"].addLayer(&layer{ // its ID precedes all others
		ID: "!", Service: "/w", Agent: "agent-a", Digest: w.s.App("/w").ContainerDigest(),
	})
	if out := w.playOffers("nodes a=unreachable b, scale /w 1, b"); w.layerOf(3) != w.layerOf(2) {
		t.Errorf("the replica has lost its files:\n%s", out)
	}
}
