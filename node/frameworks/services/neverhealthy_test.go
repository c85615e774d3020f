package services

import (
	"fmt"
	"strings"
	"testing"
)

const (
	inheritedCheck = `"labels":{"muster.compose.project":"p"},` + unlimitedCheck
	unlimitedCheck = `"failOpen":true,` +
		`"healthChecks":[{"protocol":"COMMAND","command":{"value":"x"},"maxConsecutiveFailures":2147483647}]`
	workerOffer = "offer a cpus:8;mem:4096;ports:[31000-32000]"
)

// newWorkers starts two replicas that are updated as Compose updates them.
func newWorkers(t *testing.T, fields, health string) *world {
	w := newWorld(t)
	w.playLines(`run :: {"id":"/w","cmd":"one","instances":2,`+fields+
		`,"upgradeStrategy":{"minimumHealthCapacity":0.5,"maximumOverCapacity":0}}`,
		workerOffer, "is w#1 w#2 RUNNING "+health)
	return w
}

func (w *world) wantKills(want int, lines ...string) {
	w.t.Helper()
	if out := w.playLines(lines...); strings.Count(out, "kill w#") != want {
		w.t.Fatalf("want %d kills, got:\n%s", want, out)
	}
}

func TestCheckThatNeverPassedDoesNotStallReplacements(t *testing.T) {
	for _, command := range []string{`change /w :: {"cmd":"two"}`, "restart /w", "drain a"} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			w := newWorkers(t, inheritedCheck, "unhealthy")
			w.wantKills(1, command)
			for n := range 2 {
				running := fmt.Sprintf("is w#%d RUNNING", 3+n)
				w.wantKills(0, fmt.Sprintf("is w#%d KILLED", 2-n), "wait 2s",
					"offer b cpus:8;mem:4096;ports:[31000-32000]", running)
				w.wantKills(1-n, running+" unhealthy", "wait 10s")
			}
			if len(w.s.deployments) > 0 {
				t.Error("the deployment has not finished")
			}
			if st, _, _ := w.s.Service(w.now, "/w"); st.Ready > 0 || w.s.History("/w")[0].Stable {
				t.Error("the unhealthy service is reported as ready or stable")
			}
		})
	}
}

func TestUnhealthyVersionDoesNotReplaceWorkingReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		fields, health string
		then           []string
	}{
		"healthy":       {inheritedCheck, "healthy", nil},
		"healthy once":  {inheritedCheck, "healthy", []string{"is w#1 w#2 RUNNING unhealthy", "lead"}},
		"without check": {`"failOpen":true`, "", nil},
		"no record": {inheritedCheck, "healthy", []string{
			`rewrite service/w :: wasHealthy => dropped`, "lead", "is w#1 w#2 RUNNING reconciled",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkers(t, c.fields, c.health)
			w.wantKills(1, append(c.then, `change /w :: {"cmd":"two",`+inheritedCheck+`}`)...)
			w.wantKills(0, "is w#2 KILLED", "wait 2s", workerOffer, "is w#3 RUNNING unhealthy", "wait 10m")
			w.wantKills(1, "is w#3 RUNNING healthy", "wait 10s")
		})
	}
}

func TestDeploymentOutsideComposeWaitsForHealthyInstances(t *testing.T) {
	w := newWorkers(t, unlimitedCheck, "unhealthy")
	if w.playLines("wait 10m"); len(w.s.deployments) == 0 {
		t.Fatal("the deployment finished without a healthy instance")
	}
	if w.playLines("is w#1 w#2 RUNNING healthy", "wait 2s"); len(w.s.deployments) > 0 {
		t.Error("the deployment has not finished")
	}
}

func TestDisablingCheckThatNeverPassedReplacesOneReplicaAtATime(t *testing.T) {
	w := newWorkers(t, inheritedCheck, "unhealthy")
	w.wantKills(1, `change /w :: {"healthChecks":[],"failOpen":false}`)
	w.wantKills(0, "is w#2 KILLED", "wait 2s", workerOffer)
	w.wantKills(1, "is w#3 RUNNING", "wait 10s")
}
