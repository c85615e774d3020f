package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
)

const runTagged = `run :: {"id": "web", "cpus": 0.1, "mem": 32, "container": {"docker": {"image": "web:prod"}}}`

// pinWorld is a world in which the tag of /web resolves to current.
type pinWorld struct {
	*world
	current tasklabel.ImagePin
	last    *TagLookup
}

func newPinWorld(t *testing.T) *pinWorld {
	w := &pinWorld{world: newWorld(t)}
	w.current = tasklabel.ImagePin{Name: "web:prod", Repository: "hub/web", Digest: "one"}
	w.s.EnablePins()
	return w
}

func (w *pinWorld) failOver() {
	w.lead()
	w.s.EnablePins()
}

// launch offers resources both before and after the lookups finish.
func (w *pinWorld) launch() {
	const offer = "> offer a cpus:4;mem:1024;disk:100;ports:[31000-31010]"
	w.play(offer)
	for _, w.last = range w.lookups {
		w.s.FinishTagLookup(w.last, w.current)
	}
	w.lookups = nil
	w.s.Tick(w.now)
	w.play(offer)
}

// expect lets the service converge, and checks the digests in the labels of its tasks.
func (w *pinWorld) expect(after string, want ...string) {
	w.t.Helper()
	for range 4 {
		w.launch()
		for _, i := range w.s.services["/web"].sortedInstances() {
			if state := map[bool]string{true: "RUNNING", false: "KILLED"}[i.Killed.IsZero()]; !i.Dormant {
				w.play("> is " + w.names[i.Task] + " " + state)
			}
		}
		w.awaitProof()
	}
	var got []string
	for _, i := range w.s.services["/web"].sortedInstances() {
		for _, info := range w.infos {
			if t, ok := info.(*mesos.TaskInfo); ok && t.GetTaskId().GetValue() == i.Task {
				got = append(got, tasklabel.ImagePinsOf(t.GetLabels()).Find("web:prod").Digest)
			}
		}
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("digests after %s: %q, want %q", after, got, want)
	}
}

func (w *pinWorld) step(command string, want ...string) {
	w.t.Helper()
	w.do(command)
	w.expect(command, want...)
}

func (w *pinWorld) deploy(u Update) *Deployment {
	w.t.Helper()
	d, err := w.s.Deploy(w.now, u)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

func (w *pinWorld) restartWithPull() *Deployment {
	return w.deploy(Update{Services: Change{"/web": WithRestart(w.s.App("/web"))}, Pull: true})
}

func TestTagKeepsItsDigestUntilItIsPulled(t *testing.T) {
	w := newPinWorld(t)
	w.step(runTagged, "one")
	w.current.Digest = "two"
	w.failOver()
	w.step("scale /web 2", "one", "one")
	w.step("restart /web", "one", "one")
	rotated := *w.s.App("/web")
	rotated.Mem++
	if err := w.s.roll(w.now, Change{"/web": &rotated}); err != nil {
		t.Fatal(err)
	}
	w.expect("a new secret", "one", "one")
	before := w.s.App("/web")
	w.restartWithPull()
	w.expect("a pull", "two", "two")
	w.deploy(Update{Services: Change{"/web": before}})
	w.expect("a rollback", "one", "one")
	w.step(`change /web :: {"container": {"docker": {"image": "web:prod", "forcePullImage": true}}}`, "", "")
}

func TestRevertingAPullKeepsTheOldInstance(t *testing.T) {
	w := newPinWorld(t)
	w.step(runTagged, "one")
	w.current.Digest = "broken"
	d := w.restartWithPull()
	w.launch()
	w.deploy(w.s.revert(d, "test"))
	if w.expect("the revert", "one"); w.s.tasks[w.ids["web#1"]] == nil {
		t.Error("the first instance was replaced")
	}
}

func TestFailedPullDoesNotGoBackToACachedTag(t *testing.T) {
	w := newPinWorld(t)
	w.step(runTagged, "one")
	w.current.Digest, w.current.Reason = "stale", "the image registry is down"
	w.restartWithPull()
	w.expect("the pull", "one")
}

func TestPushedTagIsResolvedForEachRestart(t *testing.T) {
	w := newPinWorld(t)
	w.current.Repository, w.cluster.IsPushed = "", func(string) bool { return true }
	w.step(runTagged, "one")
	w.current.Digest = "two"
	w.step("scale /web 2", "one", "one")
	w.step("restart /web", "two", "two")
}

func TestRemovedPushedImageIsKeptUntilAPull(t *testing.T) {
	w := newPinWorld(t)
	w.current.Repository = ""
	w.step(runTagged, "one")
	w.current.Repository, w.current.Digest = "hub/web", "unrelated"
	w.step("restart /web", "one")
	w.step(`change /web :: {"mem": 64}`, "one")
	w.s.RecordPull(w.now, "a", func(string) bool { return true })
	w.step("restart /web", "unrelated")
}

func TestServiceWithoutPinsIsPinnedByItsNextUpdate(t *testing.T) {
	w := newPinWorld(t)
	w.s.images.pinning = false
	w.step(runTagged, "")
	w.failOver()
	if w.step("scale /web 2", "", ""); w.s.tasks[w.ids["web#1"]] == nil {
		t.Error("the first instance was replaced")
	}
	if w.step("restart /web", "one", "one"); !w.last.PreferCached {
		t.Error("the restart did not prefer the image that the service was running")
	}
}

func TestFailedLookupIsRepeatedAfterAFailedLaunch(t *testing.T) {
	w := newPinWorld(t)
	found := w.current
	w.current = tasklabel.ImagePin{Name: "web:prod", Reason: "not found"}
	w.do(runTagged)
	w.launch()
	w.current = found
	w.do("is web#1 FAILED")
	w.step("wait 5s", "one")
}

func TestDefinitionCannotSetThePinLabel(t *testing.T) {
	w := newPinWorld(t)
	forged := tasklabel.ImagePins{w.current}.Encode()
	w.current.Digest = ""
	w.step(runTagged, "")
	w.step(fmt.Sprintf(`change /web :: {"mem": 64, "labels": {%q: %q}}`, tasklabel.ImageDigests, forged), "")
}

func TestOnlyTrustedNodesThatMatchResolveTags(t *testing.T) {
	w := newPinWorld(t)
	for _, host := range []string{"excluded", "voter", "worker"} {
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: &host}, Hostname: &host}
		w.members = append(w.members, &registry.Agent{PeerId: &host, Info: info})
	}
	w.cluster.IsConfined = func(peer string) bool { return peer == "worker" }
	w.do(runTagged[:len(runTagged)-1] + `, "constraints": [["hostname", "UNLIKE", "excluded"]]}`)
	if w.launch(); !slices.Equal(w.last.Peers, []string{"voter"}) {
		t.Errorf("the tag was resolved by %q, want only by the voter", w.last.Peers)
	}
}

const runWithVolume = `run :: {"id": "web", "cpus": 0.1, "mem": 32, "container": {"docker": {"image": "web:prod"}, ` +
	`"volumes": [{"containerPath": "/data", "hostPath": "/srv/data", "mode": "RW"}]}}`

func TestUpdateResolvesTheTagOfAStatelessService(t *testing.T) {
	compose := runTagged[:len(runTagged)-1] + `, "labels": {"muster.compose.project": "shop"}}`
	for run, want := range map[string]string{runTagged: "two", runWithVolume: "one", compose: "one"} {
		w := newPinWorld(t)
		w.step(run, "one")
		w.current.Digest = "two"
		w.step(`change /web :: {"backoffSeconds": 2}`, "one")
		w.step(`change /web :: {"mem": 64}`, want)
		w.current = tasklabel.ImagePin{Name: "web:prod", Reason: "the image registry is down"}
		w.step(`change /web :: {"mem": 48}`, want)
	}
}

func TestRestartAfterARecentPullResolvesTheTag(t *testing.T) {
	w, all := newPinWorld(t), func(string) bool { return true }
	w.step(runTagged, "one")
	w.current.Digest = "two"
	w.s.RecordPull(w.now.Add(-2*pullValidity), "a", all)
	w.s.RecordPull(w.now, "a", func(string) bool { return false })
	w.step("restart /web", "one")
	w.s.RecordPull(w.now, "a", all)
	w.step("scale /web 2", "one", "one")
	w.failOver()
	w.step("restart /web", "two", "two")
	w.current.Digest = "three"
	w.step("restart /web", "two", "two")
}

func TestRestartOfAnUnresolvedVersionIgnoresCachedTags(t *testing.T) {
	w := newPinWorld(t)
	w.step(runTagged, "one")
	w.step("scale /web 0")
	w.restartWithPull()
	w.expect("the pull")
	w.step("restart /web")
	if w.step("scale /web 1", "one"); w.last.PreferCached {
		t.Error("the lookup preferred a cached tag, which may be older than the last digest")
	}
}

// runOnTwoNodes runs a service with a volume on the nodes a and b, but not on the node other.
func (w *pinWorld) runOnTwoNodes(digest string) {
	for _, host := range []string{"a", "b", "other"} {
		info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent-" + host)}, Hostname: &host}
		w.members = append(w.members, &registry.Agent{PeerId: &host, Info: info})
	}
	w.step(runWithVolume, digest)
	w.do("scale /web 2")
	w.play("> offer b cpus:4;mem:1024;disk:100;ports:[31000-31010]")
	w.expect("scaling", digest, digest)
}

func TestServiceWithAVolumeNeedsAPullOnAllItsNodes(t *testing.T) {
	all := func(string) bool { return true }
	for peers, want := range map[[2]string]string{{"other", "a"}: "one", {"a", "a"}: "one", {"a", "b"}: "two"} {
		w := newPinWorld(t)
		w.runOnTwoNodes("one")
		w.current.Digest = "two"
		w.s.RecordPull(w.now.Add(-2*pullValidity), "b", all)
		for _, peer := range peers {
			w.s.RecordPull(w.now, peer, all)
		}
		w.step("restart /web", want, want)
	}
}

func TestComposeUpAfterDownUsesAPulledOrPushedImage(t *testing.T) {
	runWith := func(fields string) string {
		return strings.Replace(runWithVolume, "{", `{"constraints": [["hostname", "IS", "a"]], `+fields+", ", 1)
	}
	for peer, want := range map[string]string{"other": "one", "a": "two", "pushed": "two"} {
		w := newPinWorld(t)
		w.runOnTwoNodes("one")
		w.step(runWith(`"instances": 0, "labels": {"muster.compose.stopped": "true"}`))
		w.current.Digest = "two"
		w.cluster.IsPushed = func(string) bool { return peer == "pushed" }
		w.s.RecordPull(w.now, peer, func(string) bool { return true })
		w.step(runWith(`"instances": 1, "labels": {}`), want)
	}
}

func TestFirstPinDoesNotUpgradeAServiceWithAVolume(t *testing.T) {
	for confined, want := range map[bool]string{true: "", false: "one"} {
		w := newPinWorld(t)
		w.s.images.pinning = false
		w.runOnTwoNodes("")
		w.failOver()
		w.cluster.IsConfined = func(peer string) bool { return confined && peer == "a" }
		if w.step("restart /web", want, want); w.last != nil && !w.last.CachedOnly {
			t.Error("the lookup may use the image registry's digest")
		}
	}
}

func TestStatusMarksInstancesThatRunByTag(t *testing.T) {
	for digest, want := range map[string]bool{"": true, "one": false} {
		w := newPinWorld(t)
		w.s.images.pinning = digest != ""
		w.step(runTagged, digest)
		w.failOver()
		w.do("restart /web")
		w.launch()
		if got := w.s.services["/web"].status(w.now).Instances[0].Unpinned; got != want {
			t.Errorf("with the digest %q, Unpinned = %v", digest, got)
		}
	}
}

func TestOnlyNewestVersionsKeepTheirImages(t *testing.T) {
	w := newPinWorld(t)
	w.step(runTagged, "one")
	for n := range 2 * versionsWithImages {
		w.step(fmt.Sprintf(`change /web :: {"mem": %d}`, 64+n), "one")
	}
	kept := map[string]bool{}
	for _, a := range w.s.KeptDefinitions() {
		kept[a.Version] = true
	}
	for age, v := range w.s.History("/web") {
		if kept[v.App.Version] != (age < versionsWithImages) {
			t.Errorf("version %d: kept = %v", v.Number, kept[v.App.Version])
		}
	}
}

func TestRollbackToExpiredTagIsRejected(t *testing.T) {
	for _, c := range []struct {
		repository, digest string
		deleted            bool
	}{{digest: "pushed"}, {}, {deleted: true}, {repository: "hub/web", digest: "public"}} {
		w := newPinWorld(t)
		w.current.Repository, w.current.Digest = c.repository, c.digest
		w.step(runTagged, c.digest)
		old := w.s.App("/web")
		w.do(`change /web :: {"container": {"docker": {"image": "web:next"}}}`)
		if c.deleted {
			w.deploy(Update{Services: Change{"/web": nil}, Force: true})
		}
		w.cluster.MayHaveExpired = func(name string) bool { return name == "web:prod" }
		_, err := w.s.Deploy(w.now, Update{Services: Change{"/web": old}, Force: true})
		if strings.Contains(fmt.Sprint(err), "no longer stores image web:prod") != (c.repository == "") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
