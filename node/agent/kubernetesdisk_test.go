package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/node/agent/limitation"
	"muster/node/agent/volume"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// runExecutorAs starts a custom executor with the task "node" and a pod for each of the given volumes.
func runExecutorAs(r *rig, principal string, volumes ...string) *fakeExecutor {
	f, e := frameworkInfo(partitionAware), executorInfo("e")
	f.Principal = &principal
	r.runOn(f, true, of(e, command("node")))
	p := r.executor("e").subscribe(nil)
	p.wantReceived("SUBSCRIBED", "LAUNCH node")
	p.sendStatus("node", runs)
	p.wantReceived("ACKNOWLEDGED node")
	for _, v := range volumes {
		pod := of(e, needs(command(v), "cpus:0.1;mem:32"))
		pod.Labels = &mesos.Labels{Labels: []*mesos.Label{
			{Key: new("muster.cgroup"), Value: &v}, {Key: new("muster.uses-volume"), Value: &v},
			{Key: new("muster.stateful"), Value: new("true")},
		}}
		r.runOn(f, false, pod)
		p.wantReceived("LAUNCH " + v)
	}
	return p
}

func TestKubernetesNodeGetsTimeToFreeDiskSpace(t *testing.T) {
	for principal, spared := range map[string]bool{acl.BuiltInPrincipal: true, "user": false} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.cfg.Disk.Space = func(string) (limitation.DiskSpace, error) {
				return limitation.DiskSpace{Free: 9 << 20, Size: 200 << 20}, nil
			}
			r.ready()
			defer r.end()
			spec, _ := r.driver.Spec(runExecutorAs(r, principal).container())
			fill(t, spec.Sandbox, 5)
			for _, want := range []bool{spared, false} {
				time.Sleep(4 * time.Minute)
				if r.settle(); (r.last("node").GetState() == runs) != want {
					t.Errorf("%s: got %v, want running = %v", principal, r.last("node"), want)
				}
			}
		})
	}
}

func TestVolumeOverItsQuotaEvictsOnlyItsPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		p := runExecutorAs(r, acl.BuiltInPrincipal, "full", "other")
		x := limitation.Violation{Container: string(p.container()), Message: "too large", Resources: []*mesos.Resource{{
			Disk: &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("full")}},
		}}}
		r.agent.loop.Post(func() { limitedContainers{r.agent}.Terminate(x) })
		p.wantReceived("KILL full")
		r.wantStates("node", runs)
	})
}

func TestUsersOfAClaimAreOnlyItsPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		runExecutorAs(r, acl.BuiltInPrincipal, "data", "other")
		for name, want := range map[string]int{"data": 1, "unused": 0} {
			users, err := r.agent.LocationUsers(t.Context(), volume.Location{Role: "kubernetes", ID: name})
			if err != nil || len(users) != want {
				t.Errorf("%s has the users %+v (%v), want %d", name, users, err, want)
			}
		}
	})
}
