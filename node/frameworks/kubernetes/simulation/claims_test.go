package simulation

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/storage"
)

// An app is a pod that writes to a claim, whose volume is first on home.
type app struct {
	*deployment
	w           *world
	claim       *object.Claim
	volume      string
	home, other *machine
}

func withApp(t *testing.T, run func(w *world, a app)) {
	scenario(t, func(w *world) { run(w, w.startApp()) })
}

func (w *world) startApp() app {
	a := app{w: w, claim: w.kube.createClaim(100, "ReadWriteOnce")}
	a.deployment = w.deploy(1, 1).mount(a.claim)
	w.await("the pod", 15*time.Second, a.ready)
	w.advance(5 * time.Second)
	a.volume, a.home = a.claim.Spec.VolumeName, a.tasks()[0].executor.m
	a.other = w.machines[(slices.Index(w.machines, a.home)+1)%len(w.machines)]
	return a
}

// writesOn returns a condition that holds while a pod has the live copy on a machine, and no move is active.
func (a app) writesOn(m *machine) func() bool {
	return func() bool {
		isActive := func(m storage.Move) bool { return m.Active() }
		if !a.ready() || slices.ContainsFunc(a.w.catalog.load().Moves(), isActive) {
			return false
		}
		isInstalled := func(d mount) bool { return d.directory == m.installed[a.volume] }
		return slices.ContainsFunc(m.mounts[a.pods()[0].UID], isInstalled)
	}
}

func (a app) moveTo(m *machine) storage.Move {
	return must(a.w.request(a.volume, storage.MoveRequest{Kind: storage.Relocation, Agent: m.id.GetValue()}))
}

func (a app) annotate(key, value string) {
	v := a.w.kube.volumes.items[a.volume]
	v.AllAnnotations = maps.Collect(maps.All(v.AllAnnotations))
	v.AllAnnotations[key] = value
	a.w.kube.volumes.put(v.Name, v)
	a.w.advance(time.Second)
}

// expectSettled checks that only m has a reservation, and that nothing is left to report.
func (a app) expectSettled(m *machine) {
	w := a.w
	w.Helper()
	w.await("the pod to write on "+m.name, time.Minute, a.writesOn(m))
	w.advance(time.Minute)
	for _, other := range w.machines {
		_, reserved := other.installed[a.volume]
		if other.registered {
			expect(w, "reservation on "+other.name, reserved, other == m)
		}
	}
	expect(w, "node of the PersistentVolume", w.machine(w.kube.volumes.items[a.volume].Node()), m)
	expect(w, "problems", w.problems(), "")
	expect(w, "requests that an agent has rejected", w.rejections, 0)
}

func (w *world) copies() (states []string) {
	for _, v := range w.catalog.load().Volumes(nil) {
		states = append(states, v.State+" on "+v.Host)
	}
	slices.Sort(states)
	return states
}

func TestRestoreRestartsOnlyThePodsOfTheClaim(t *testing.T) {
	withApp(t, func(w *world, a app) {
		bystander := w.deploy(1, 1)
		bystander.template.Spec.NodeName = a.home.name
		w.await("the other pod", 15*time.Second, bystander.ready)
		p, pv := bystander.pods()[0], w.kube.volumes.items[a.volume]
		starts := w.kube.nodeStarts

		restore := must(w.request(a.volume, storage.MoveRequest{Kind: storage.Restore}))
		a.expectSettled(a.home)
		expect(w, "data", w.found[a.volume], restoredData)
		expect(w, "the other pod", bystander.pods()[0], p)
		expect(w, "PersistentVolume", w.kube.volumes.items[a.volume], pv)
		expect(w, "node starts", w.kube.nodeStarts, starts)

		retained := sorted(a.home.shelved)[0].data
		w.reverted[a.volume] = true
		w.check(w.catalog.Storage().RevertMove(w.now, restore.ID, w.targets()))
		a.expectSettled(a.home)
		expect(w, "data after the revert", w.found[a.volume], retained)
	})
}

func TestMovedClaimKeepsItsWritesAndTheSettingsOfItsPersistentVolume(t *testing.T) {
	withApp(t, func(w *world, a app) {
		w.kube.volumes.items[a.volume].Spec.ReclaimPolicy = "Retain"
		a.annotate("owner", "shop")
		for _, m := range []*machine{a.other, a.home} {
			a.moveTo(m)
			a.expectSettled(m)
			pv := w.kube.volumes.items[a.volume]
			expect(w, "settings", pv.Spec.ReclaimPolicy+" "+pv.AllAnnotations["owner"], "Retain shop")
		}
		expect(w, "empty volumes created", w.volumesCreated, 1)
	})
}

func TestMoveOfAClaimOutlastsALeaderChangeAtAnyStep(t *testing.T) {
	for delay := time.Duration(0); delay < 12*time.Second; delay += 3 * step {
		w := newWorld(t, uint64(delay))
		a := w.startApp()
		w.kube.volumes.items[a.volume].Spec.ReclaimPolicy = "Retain"
		a.annotate("owner", "shop")
		a.moveTo(a.other)
		w.advance(delay)
		w.elect()
		a.expectSettled(a.other)
		expect(w, "reclaim policy", w.kube.volumes.items[a.volume].Spec.ReclaimPolicy, "Retain")
	}
}

func TestMoveFitsAQuotaForOneCopyOfTheClaim(t *testing.T) {
	withApp(t, func(w *world, a app) {
		w.limit("disk", 100)
		a.moveTo(a.other)
		a.expectSettled(a.other)
	})
}

func TestClaimsOfOnePodMoveTogether(t *testing.T) {
	withApp(t, func(w *world, a app) {
		second := w.kube.createClaim(50, "ReadWriteOnce")
		second.Annotations.SelectedNode = a.home.name
		w.kube.claims.put(second.UID, second)
		w.await("the second volume", 15*time.Second, func() bool { return second.Spec.VolumeName != "" })
		a.template.Spec.Volumes = append(slices.Clone(a.template.Spec.Volumes), object.PodVolume{})
		a.template.Spec.Volumes[1].Claim.Name = second.Name
		w.kube.deletePod(a.pods()[0], podStopTime)
		w.advance(10 * time.Second)

		a.moveTo(a.other)
		a.expectSettled(a.other)
		expect(w, "reserved disk", a.other.total.PersistentVolumes().Scalar("disk"), 150_000)
	})
}

func TestMoveWaitsForAPodWithoutAController(t *testing.T) {
	withApp(t, func(w *world, a app) {
		p := a.pods()[0]
		p.OwnerReferences = nil
		w.kube.pods.put(p.UID, p)
		w.advance(time.Second)
		a.moveTo(a.other)
		w.advance(time.Minute)
		expect(w, "the pod is deleted", p.Terminating(), false)
		expect(w, "the move names the pod", strings.Contains(w.catalog.Storage().Moves()[0].Waiting, p.Name), true)

		w.kube.deletePod(p, podStopTime)
		a.expectSettled(a.other)
	})
}

func TestMoveWaitsForTheAPIServer(t *testing.T) {
	withApp(t, func(w *world, a app) {
		w.kube.down = true
		w.elect()
		w.advance(5 * time.Second)
		a.moveTo(a.other)
		w.advance(time.Minute)
		expect(w, "phase", w.catalog.Storage().Moves()[0].Phase, storage.Ready)
		w.kube.down = false
		a.expectSettled(a.other)
	})
}

func TestRecoveryLeavesAnUnreachableNodeBehindAndKeepsItsCopy(t *testing.T) {
	withApp(t, func(w *world, a app) {
		a.moveTo(a.other)
		a.expectSettled(a.other)
		a.other.partition()
		n := w.kube.nodes.items[a.other.name]
		n.Status.Conditions = nil
		w.kube.putNode(n)

		live, retained := must(w.catalog.Storage().CurrentVolumes(volumeID(a.volume), nil)), sorted(a.home.shelved)[0].data
		w.reverted[a.volume] = true
		must(w.request(a.volume, storage.MoveRequest{Kind: storage.Recovery, Unavailable: live.Instance}))
		w.await("the pod", time.Minute, a.writesOn(a.home))
		expect(w, "data", w.found[a.volume], retained)
		expect(w, "pods", len(w.kube.pods.items), 1)

		w.elect()
		a.other.partitioned = false
		a.expectSettled(a.home)
		expect(w, "copies on the node that has returned", len(a.other.shelved), 1)
	})
}

func TestOutdatedRecordsDeleteNothingWhereAClaimHasReturned(t *testing.T) {
	withApp(t, func(w *world, a app) {
		a.moveTo(a.other)
		w.await("the switch", time.Minute, func() bool {
			return strings.Contains(string(w.registry.Entries(store)["volume/"+a.volume]), `"former"`)
		})
		snapshot := w.registry.Clone()
		a.expectSettled(a.other)
		a.moveTo(a.home)
		a.expectSettled(a.home)

		p, current := a.pods()[0], a.home.installed[a.volume]
		w.registry = snapshot
		w.elect()
		w.advance(2 * time.Minute)
		expect(w, "the pod is deleted", p.Terminating(), false)
		expect(w, "installed copy", a.home.installed[a.volume], current)
	})
}

func TestLostClaimIsReportedUntilItIsRestoredOrDeleted(t *testing.T) {
	for _, restores := range []bool{true, false} {
		withApp(t, func(w *world, a app) {
			a.home.partition()
			a.home.crash()
			w.declareGone(a.home.id)
			for _, text := range []string{"of claim " + a.claim.Ref().String() + " was lost with " + a.home.name,
				"muster volume restore " + volumeID(a.volume), "delete the claim " + a.claim.Ref().String()} {
				expect(w, "report of "+text, strings.Contains(w.problems(), text), true)
			}

			w.advance(3 * time.Minute) // the failure of the node is reported for a while
			if restores {
				must(w.request(a.volume, storage.MoveRequest{Kind: storage.Restore, Agent: a.other.id.GetValue()}))
				a.expectSettled(a.other)
				return
			}
			a.replicas = 0
			w.kube.claims.remove(a.claim.UID)
			w.advance(time.Minute)
			expect(w, "problems", w.problems(), "")
			expect(w, "the catalog is idle", w.catalog.Storage().Idle(), true)
		})
	}
}

func TestClaimThatWasLostDuringAnUpgradeIsReportedAfterIt(t *testing.T) {
	scenario(t, func(w *world) {
		w.upgrading = true
		w.elect()
		a := w.startApp()
		a.annotate(kubernetes.StandbyAnnotation, "{}")
		expect(w, "report of the annotation", strings.Contains(w.problems(), "muster upgrade finish"), true)
		expect(w, "the catalog is idle", w.catalog.Storage().Idle(), true)
		a.home.partition()
		a.home.crash()
		w.declareGone(a.home.id)

		w.upgrading = false
		w.advance(20 * time.Second)
		expect(w, "copies", strings.Join(w.copies(), ", "), "lost on "+a.home.name)
	})
}

func TestDeletedClaimTakesItsCopiesAlongAtAnyStepOfAMove(t *testing.T) {
	for delay := time.Duration(0); delay < 12*time.Second; delay += 3 * step {
		w := newWorld(t, uint64(delay))
		a := w.startApp()
		a.moveTo(a.other)
		for end := w.now.Add(delay); w.now.Before(end) && w.kube.volumes.items[a.volume] != nil; {
			w.advance(step) // the later rounds stop while the PersistentVolume is being replaced
		}
		a.replicas = 0
		w.kube.claims.remove(a.claim.UID)
		w.advance(time.Minute)
		for _, m := range w.machines {
			expect(w, "reservations on "+m.name, len(m.installed), 0)
		}
		expect(w, "problems", w.problems(), "")
		isLive := func(c string) bool { return !strings.HasPrefix(c, storage.Retained) }
		expect(w, "live copies among "+strings.Join(w.copies(), ", "), slices.ContainsFunc(w.copies(), isLive), false)
	}
}

func TestMistakeInAnAnnotationKeepsTheEarlierSettings(t *testing.T) {
	withApp(t, func(w *world, a app) {
		a.annotate(kubernetes.BackupAnnotation, `{"schedule":"0 3 * * *","to":"/backups"}`)
		for value, want := range map[string]string{`{"schedule":"0 3 * * *","too":"/b"}`: `"too"`, `{"to":"/b"}`: "schedule"} {
			a.annotate(kubernetes.BackupAnnotation, value)
			w.elect()
			w.advance(5 * time.Second)
			expect(w, "report of "+value, strings.Contains(w.problems(), want), true)
			expect(w, "destination", w.catalog.Storage().Backups()[0].Backup.To, "/backups")
		}
		a.annotate(kubernetes.BackupAnnotation, "")
		expect(w, "backups", len(w.catalog.Storage().Backups()), 0)
	})
}

func TestDeletedPersistentVolumeReturnsWithItsProtection(t *testing.T) {
	withApp(t, func(w *world, a app) {
		a.annotate(kubernetes.StandbyAnnotation, "{}")
		w.kube.volumes.remove(a.volume)
		w.advance(10 * time.Second)
		expect(w, "annotation", w.kube.volumes.items[a.volume].AllAnnotations[kubernetes.StandbyAnnotation], "{}")
		expect(w, "copies", len(w.copies()), 2)
	})
}
