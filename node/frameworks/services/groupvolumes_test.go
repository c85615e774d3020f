package services

import (
	"fmt"
	"testing"

	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
)

func writerOf(id, mode, dir string) string {
	return fmt.Sprintf(`run :: {"id":%q,"cmd":"serve","mode":%q,"role":"services","portDefinitions":[],
		"container":{"volumes":[{"containerPath":"data","mode":"RW","groupVolume":%q}]}}`, id, mode, dir)
}

// startWriter runs /db on the node a, as the task db#1.
func (w moveWorld) startWriter(mode, dir string) {
	w.steps("nodes a", writerOf("/db", mode, dir), "offer a"+moveResources, "is db#1 RUNNING")
}

// storeFormerHosts stores the hosts on which a service has written to a directory, as 0.7.0 has done for all volumes.
func (w moveWorld) storeFormerHosts(id, dir string, hosts ...string) {
	sv := w.s.services[id]
	setKey(&sv.groupVolumeHosts, dir, hosts)
	sv.store()
	w.take()
}

// wantExpected checks the directories that a service's next launch on a host must find.
func (w moveWorld) wantExpected(id, host, want string) {
	w.t.Helper()
	labels, sv := map[string]string{}, w.s.services[id]
	sv.addGroupVolumeLabel(labels, sv.definitionBeforeStop(), host)
	if got := labels[generation.GroupLabel]; got != want {
		w.t.Errorf("%s expects %q on %s, want %q", id, got, host, want)
	}
}

func TestServiceRecordsOnlyTheDirectoriesThatTheCatalogDoesNotTrack(t *testing.T) {
	for dir, want := range map[string]string{".": ".", "compose": "compose", "files": "", "compose/files/a": ""} {
		w := newReplacingWorld(t)
		w.startWriter("replicated", dir)
		w.steps("lead")
		w.wantExpected("/db", "a", want)
		w.wantExpected("/db", "b", "")
	}
}

func TestGlobalServiceExpectsDirectoryOnlyOnDeclaredReplacement(t *testing.T) {
	for declared, want := range map[string]string{"early": ".", "after expiry": ".", "never": ""} {
		w := newReplacingWorld(t)
		w.startWriter("global", ".")
		if declared == "early" {
			w.declareReplacement("")
		}
		w.replaceNode().steps("lead")
		if declared == "after expiry" {
			w.declareReplacement("agent-b")
		}
		w.wantExpected("/db", "a", want)
	}
}

func TestStoppedGlobalServiceExpectsDirectoryOnlyOnDeclaredReplacement(t *testing.T) {
	for declared, want := range map[bool]string{true: ".", false: ""} {
		w := newReplacingWorld(t)
		w.startWriter("global", ".")
		w.apply(Change{"/db": w.s.App("/db").Stopped()}, true, nil)
		w.steps("wait 1s", "is db#1 KILLED", "lead")
		if declared {
			w.declareReplacement("agent-b")
		}
		w.steps(writerOf("/new", "global", "."))
		w.wantExpected("/db", "a", want)
		w.wantExpected("/new", "a", want)
	}
}

func TestGlobalServiceDoesNotExpectDirectoryWhereItHasNeverRun(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a", writerOf("/db", "global", "."), "offer a"+moveResources, "nodes a=unreachable", "wait 1m")
	w.wantExpected("/db", "a", "")
}

func TestNewServiceExpectsTheUntrackedVolumeOfAnotherService(t *testing.T) {
	for _, c := range []struct{ used, id, volume, want string }{
		{"files", "/new", "files", "files"},
		{"files/a", "/new", "files/b", "files/b"},
		{"files", "/new", "other", ""},
		{"files", "/other/new", "files", ""},
		{"compose/files", "/new", "compose/other", ""},
	} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes a", writerOf("/db", "global", c.used))
		w.storeFormerHosts("/db", c.used, "a")
		w.steps("lead", writerOf(c.id, "global", c.volume))
		w.wantExpected(c.id, "a", c.want)
	}
}

func TestServiceDoesNotReplaceAnUntrackedVolumeOnAMissingNode(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes b", writerOf("/db", "replicated", "files"))
	w.storeFormerHosts("/db", "files", "a")
	w.steps("lead")
	w.wantExpected("/db", "b", "files")
}

// wipeLostFiles wipes the lost copy of the volume /files.
func (w moveWorld) wipeLostFiles() {
	w.t.Helper()
	for _, v := range w.s.Storage().Volumes(nil) {
		if v.GroupVolume == "/files" && v.State == storage.Lost {
			w.must(w.s.Storage().WipeVolumes(w.now, v.Instance, nil))
			return
		}
	}
	w.t.Fatalf("got %+v, want a lost copy", w.s.Storage().Volumes(nil))
}

func TestWipeEndsTheExpectationOfAFormerUser(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.startWriter("global", "files")
	w.steps(`run :: {"id":"/old","cmd":"serve","instances":0}`)
	w.storeFormerHosts("/old", "files", "a")
	w.declareReplacement("agent-b")
	w.replaceNode().steps("wait 5s")
	w.wantExpected("/db", "a", "files")

	w.wipeLostFiles()
	w.steps("lead")
	w.wantExpected("/db", "a", "")
	w.wantStart("b:a", true)
}

func TestGlobalServiceWaitsForTheVolumeOfATaskThatWasNeverReported(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.startWriter("global", "files")
	w.steps("nodes a c", "wait 1m", "offer c"+moveResources, "nodes a d")
	w.members[1].Info.Hostname = new("c")
	w.steps("is db#2 GONE_BY_OPERATOR")
	w.wantStart("d:c", false)
}

func TestWipedVolumeAvoidsTheNodeThatRetainsItsEarlierCopy(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(nil)
	w.declareReplacement("agent-d")
	w.steps("nodes a c", "wait 5s")
	lost, err := w.s.Storage().CurrentVolumes(filesID, nil)
	w.must(err)
	w.must(w.s.Storage().WipeVolumes(w.now, lost.Instance, nil))
	w.expectLaunches("a c", "c")
}
