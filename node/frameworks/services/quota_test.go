package services

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/tenant"
)

// quotaWorld is a world in which the group /shop has a quota that a test can edit.
type quotaWorld struct {
	*world
	quota tenant.Quota
}

func newQuotaWorld(t *testing.T) quotaWorld {
	w := quotaWorld{newWorld(t), tenant.Quota{}}
	directory := tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop", Quota: w.quota}}, nil)
	w.cluster.Tenants = func() tenant.Directory { return directory }
	w.changeLeader()
	return w
}

func (w quotaWorld) changeLeader() {
	w.policy.Ledger = tenant.NewLedger(new(sync.Mutex), Store)
	w.lead()
}

// expect runs commands, offers a large node, and checks the number of tasks launched so far and the CPUs in use.
func (w quotaWorld) expect(launched int, cpus float64, commands ...string) string {
	w.t.Helper()
	const offer = "offer a cpus:99;mem:9999;disk:9999;ports:[31000-32000]"
	out := w.play("> " + strings.Join(append(commands, "wait 5s", offer, offer+" role=services"), "\n> ") + "\n")
	if used := w.policy.Ledger.Used("/shop").ByName()["cpus"]; len(w.names) != launched || used != cpus {
		w.t.Fatalf("got %d launches and %v CPUs in use, want %d and %v:\n%s", len(w.names), used, launched, cpus, out)
	}
	return out
}

// all returns a command that sets the state of all tasks of a service.
func (w quotaWorld) all(id, state string) string {
	command := "is "
	for _, i := range w.s.services[id].sortedInstances() {
		command += w.names[i.Task] + " "
	}
	return command + state
}

func TestQuotaCountsRunningInstancesAndLetsThemRestart(t *testing.T) {
	w := newQuotaWorld(t)
	w.expect(3, 3, `run :: {"id":"/shop/web","cmd":"x","instances":3}`)
	w.quota["cpus"] = 2
	w.expect(3, 3, w.all("/shop/web", "RUNNING"), `run :: {"id":"/shop/a/new","cmd":"x","instances":3}`)
	if why := fmt.Sprint(w.s.services["/shop/a/new"].refusals); !strings.Contains(why, "cpus: 3 of 2 in use") {
		t.Errorf("the status does not name the quota: %s", why)
	}
	w.changeLeader()
	w.expect(6, 3, w.all("/shop/web", "FAILED"))
	w.expect(9, 3, w.all("/shop/web", "RUNNING"), w.all("/shop/web", "UNREACHABLE"), "wait 1h")
	w.expect(10, 3, `run :: {"id":"/shopping/web","cmd":"x"}`)
	w.expect(12, 2, "stop /shop/web force", w.all("/shop/web", "KILLED"))
}

func TestExitedInstanceNeedsQuotaToStartAgain(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"] = 1
	w.expect(1, 1, `run :: {"id":"/shop/once","cmd":"x","restartPolicy":"never"}`)
	w.expect(2, 1, w.all("/shop/once", "FINISHED"), `run :: {"id":"/shop/web","cmd":"x"}`)
	if !w.s.StartExited(w.now, "/shop/once") || w.s.StartExited(w.now, "/shop/web") {
		t.Fatal("want only the exited service to start")
	}
	w.expect(2, 1, w.all("/shop/web", "RUNNING"))
	w.changeLeader()
	w.quota["cpus"] = 2
	w.expect(3, 2)
}

func TestQuotaCountsLimits(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"] = 5
	w.expect(2, 4, `run :: {"id":"/shop/a","cmd":"x","instances":9,"cpus":0.1,"resourceLimits":{"cpus":2}}`)
	w.expect(2, 4, `run :: {"id":"/shop/c","cmd":"x","cpus":0}`)
}

func TestQuotaCountsInstanceWhoseVersionWasDropped(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"] = 4
	w.expect(1, 4, `run :: {"id":"/shop/web","cmd":"x","cpus":4}`)
	commands := []string{w.all("/shop/web", "RUNNING")}
	for n := range 120 {
		commands = append(commands, fmt.Sprintf(`change /shop/web force :: {"cpus":1,"cmd":"x%d"}`, n))
	}
	w.expect(1, 4, commands...)
	w.changeLeader()
	w.expect(1, 4)
}

func TestQuotaDoesNotStrandVolume(t *testing.T) {
	w := newQuotaWorld(t)
	w.expect(1, 1, `run :: {"id":"/shop/db","cmd":"x",`+
		`"container":{"volumes":[{"containerPath":"v","persistent":{"size":100}}]}}`)
	w.quota["cpus"], w.quota["disk"] = 0, 0
	w.expect(2, 1, w.all("/shop/db", "RUNNING"), w.all("/shop/db", "FAILED"))
	out := w.expect(2, 1, w.all("/shop/db", "RUNNING"), `change /shop/db force :: {"cpus":2}`)
	if !strings.Contains(out, "the quota of group /shop") {
		t.Errorf("an update that could not start was accepted:\n%s", out)
	}
	w.expect(3, 1, `change /shop/db force :: {"cmd":"y"}`, w.all("/shop/db", "KILLED"))
}

func TestQuotaLimitsRetainedVolumes(t *testing.T) {
	w := newQuotaWorld(t)
	moves := moveWorld{w.world}
	w.quota["disk"] = 100
	w.expect(1, 1, "nodes a b", `run :: {"id":"/shop/db","cmd":"x",`+
		`"container":{"volumes":[{"containerPath":"v","persistent":{"size":100}}]}}`)
	moves.steps(w.all("/shop/db", "RUNNING"))
	moveTo := func(host string, limited bool) error {
		request := storage.MoveRequest{Kind: storage.Relocation, Service: "/shop/db", WithinQuota: limited}
		_, err := w.s.Storage().StartMove(w.now, request, []placement.Machine{moves.machine(host, moveResources)})
		return err
	}
	moves.must(moveTo("b", true))
	moves.steps("offer b" + moveResources)
	moves.report(storage.Copied)
	moves.steps(w.all("/shop/db", "KILLED"))
	moves.report(storage.Finalized)
	w.expect(2, 1, "wait 5s", "offer b"+moveResources)
	if err := moveTo("a", true); !strings.Contains(fmt.Sprint(err), "disk: 200 of 100 in use") {
		t.Errorf("second move: got %v, want the quota to reject it", err)
	}
	moves.must(moveTo("a", false))
}

func TestChargeWithoutALaunchIsRefunded(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"] = 2
	w.expect(1, 1, `run :: {"id":"/shop/web","cmd":"x"}`)
	sv := w.s.services["/shop/web"]
	if err := w.s.quotas.chargeQuota(sv, sv.Active, 1); err != nil {
		t.Fatal(err)
	}
	w.expect(1, 1)
}
