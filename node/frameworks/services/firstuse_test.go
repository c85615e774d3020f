package services

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// listDirectories responds to the scheduler's requests for lists of copies. It reports whether there were any.
func (w *world) listDirectories() bool {
	nodes := w.s.Storage().AwaitedCopyLists()
	for _, n := range nodes {
		w.s.Storage().RecordCopyList(w.now, n.Agent, w.directories[n.Host])
	}
	return len(nodes) > 0
}

func newEmptyGroupWorld(t *testing.T) groupWorld {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.steps("nodes a b c", "lead")
	return w
}

// putFilesOn gives hosts a directory of /shop/files that no record describes.
func (w groupWorld) putFilesOn(hosts ...string) {
	w.directories = map[string][]protection.ShelvedCopy{}
	for _, host := range hosts {
		w.directories[host] = []protection.ShelvedCopy{{ID: "_shop/files#", Generation: 1, Installed: true}}
	}
}

// expectLaunches offers each host in turn, and checks the hosts of the tasks that start.
func (w groupWorld) expectLaunches(offered string, want ...string) {
	w.t.Helper()
	w.steps("wait 5s")
	w.arrange(nil)
	before := maps.Clone(w.s.tasks)
	for host := range strings.FieldsSeq(offered) {
		w.steps("offer " + host + anyResources)
	}

	var got []string
	for task, i := range w.s.tasks {
		if before[task] == nil && !i.Dormant {
			got = append(got, i.Host)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.t.Fatalf("tasks have started on %q, want %q", got, want)
	}
}

func (w groupWorld) filesHome() placement.VolumeHome { return w.s.storage.Homes(filesID)["files"] }

func (w groupWorld) setJob(j placement.JobVolumes) {
	volumes := []definition.Volume{{ContainerPath: "v", Mode: "RW", GroupVolume: "files"}}
	j.App = &definition.App{ID: "/shop/report", Container: &definition.Container{Volumes: volumes}}
	w.policy.GroupVolumes.SetJobs(map[string]placement.JobVolumes{"shop.report": j}, false)
	w.s.Tick(w.now)
}

func readerOf(name, fields string) string {
	return strings.Replace(userOf(name, fields, "files"), `"RW"`, `"RO"`, 1)
}

func TestUsersThatStartConcurrentlyGetOneCopy(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.steps(userOf("web", `"instances":2,`, "files"), userOf("indexer", "", "files", "index"), readerOf("viewer", ""))
	w.expectLaunches("b a c", "b", "b", "b", "b")
}

func TestNewVolumeIsPlacedWhereAllOfItsUsersMayRun(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.steps(userOf("web", "", "files"), userOf("indexer", `"instances":0,`, "files", "index"),
		userOf("search", `"instances":0,"constraints":[["hostname","IS","c"]],`, "index"))
	w.expectLaunches("a b c", "c")
}

func TestUsersStartWhereTheDirectoryAlreadyIs(t *testing.T) {
	for _, user := range []string{userOf("web", "", "files"), readerOf("web", "")} {
		w := newEmptyGroupWorld(t)
		w.steps(strings.Replace(user, `"cmd"`, `"instances":0,"cmd"`, 1))
		w.listDirectories()
		w.putFilesOn("c") // as a restore does
		w.steps("scale /shop/web 1")
		w.expectLaunches("a b c", "c")
	}
}

func TestNodeThatFailsToListDelaysANewVolumeOnlyBriefly(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.setJob(placement.JobVolumes{Proposed: "agent-b"})
	if h := w.filesHome(); !h.Unplaced {
		t.Fatalf("before the nodes have responded, got %+v", h)
	}
	for _, n := range w.s.Storage().AwaitedCopyLists() {
		w.s.Storage().FailCopyList(n.Agent)
	}
	w.steps("wait 20s")
	if h := w.filesHome(); h.Unplaced || len(h.Copies) != 1 || h.Copies[0].Host != "b" {
		t.Errorf("got %+v, want a copy on b", h)
	}
}

func TestNewVolumeWaitsForASlowNode(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.putFilesOn("c")
	w.setJob(placement.JobVolumes{Proposed: "agent-b"})
	w.s.Storage().RecordCopyList(w.now, "agent-a", nil)
	w.s.Storage().RecordCopyList(w.now, "agent-b", nil)
	w.steps("wait 1m")
	if h := w.filesHome(); !h.Unplaced {
		t.Fatalf("before c has responded, got %+v", h)
	}
	w.listDirectories()
	w.steps("wait 1s")
	if h := w.filesHome(); len(h.Copies) != 1 || h.Copies[0].Host != "c" {
		t.Errorf("got %+v, want only the copy on c", h)
	}
}

func TestJobGetsNoNewCopyIfTheDirectoryExistsElsewhere(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.putFilesOn("c")
	w.setJob(placement.JobVolumes{Proposed: "agent-b"})
	w.listDirectories()
	w.steps("wait 1s")
	if h := w.filesHome(); len(h.Copies) != 1 || h.Copies[0].Host != "c" {
		t.Errorf("got %+v, want only the copy on c", h)
	}
}

func TestServiceFollowsTheVolumeOfAJob(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.setJob(placement.JobVolumes{Proposed: "agent-b"})
	w.steps(userOf("web", "", "files"))
	w.listDirectories()
	w.expectLaunches("a c b", "b")
}

func TestEarlyReaderRestartsOnTheNodeOfTheFirstWriter(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.steps(readerOf("viewer", ""))
	w.runOn("a")
	w.steps(userOf("web", `"constraints":[["hostname","IS","b"]],`, "files"))
	if got := w.steps("offer b" + anyResources); !strings.Contains(got, "kill shop_viewer#1") {
		t.Fatalf("got\n%s", got)
	}
	w.steps("is shop_viewer#1 KILLED", "wait 5s", "offer a,c"+anyResources, "offer b"+anyResources)
	if got := w.s.services["/shop/viewer"].sortedInstances(); len(got) != 1 || got[0].Host != "b" {
		t.Errorf("got the instances %+v, want one on b", got)
	}
}

func TestServiceWaitsForTheNodeOfItsVolume(t *testing.T) {
	for name, steps := range map[string][]string{
		"crash":    {"is shop_web#1 FAILED"},
		"failover": {"is shop_web#1 FAILED", "lead"},
		"drain":    {"drain a", "is shop_web#1 KILLED"},
		"outage":   {"is shop_web#1 UNREACHABLE", "wait 1h"},
		"recreate": {"is shop_web#1 FAILED", "scale /shop/web 0", "wait 1m", userOf("other", "", "files")},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.arrange(nil)
			w.steps(steps...)
			w.expectLaunches("b c")
		})
	}
}

func TestSingleWriterStopsBeforeItsSuccessorStarts(t *testing.T) {
	const update = `change /shop/web force :: {"env":{"A":"b"}}`
	for name, steps := range map[string][]string{
		"update":      {update},
		"scaling":     {"scale /shop/web 0", `change /shop/web force :: {"instances":1}`},
		"outage":      {"is shop_web#1 UNREACHABLE", "wait 1h"},
		"lost update": {update, "is shop_web#1 UNREACHABLE", "wait 1h"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.steps("wait 1m")
			w.steps(steps...)
			w.expectLaunches("a b")
			w.steps("is shop_web#1 KILLED")
			w.expectLaunches("b a", "a")
		})
	}
}

func TestUpdateStopsASingleWriterWithoutWaitingForItsSuccessor(t *testing.T) {
	w := newGroupWorld(t)
	got := w.steps("wait 1m", `change /shop/web :: {"env":{"A":"b"}}`, "wait 5s")
	if !strings.Contains(got, "kill shop_web#1") {
		t.Errorf("got\n%s", got)
	}
}

func TestUpdateThatExcludesTheVolumesNodeStopsNothing(t *testing.T) {
	w := newGroupWorld(t)
	got := w.steps("wait 1m", `change /shop/web :: {"env":{"A":"b"},"constraints":[["hostname","IS","b"]]}`, "wait 1m")
	if strings.Contains(got, "kill") {
		t.Errorf("got\n%s", got)
	}
	if o := w.s.services["/shop/web"].obstacle(); o == nil || !strings.Contains(o.Remedy, "service move /shop/files") {
		t.Errorf("got the obstacle %v", o)
	}
}

// forgetVolumes leaves the entries that 0.7.0 has stored for volumes that it did not track, and elects a leader.
func (w groupWorld) forgetVolumes() {
	w.take()
	maps.DeleteFunc(w.entries, func(key string, _ []byte) bool { return strings.Contains(key, "@") })
	if got := w.steps("lead", "wait 10s"); strings.Contains(got, "kill") {
		w.t.Fatalf("after the upgrade, got\n%s", got)
	}
	w.arrange(nil)
}

// newSplitWorld has two instances of /shop/web that have written to their own copies on a and b before an upgrade.
func newSplitWorld(t *testing.T) groupWorld {
	w := newEmptyGroupWorld(t)
	const perNode = `"muster.compose.volumes":"files=node"`
	w.steps(userOf("web", `"instances":2,"labels":{`+perNode+`},"constraints":[["hostname","UNIQUE"]],`, "files"))
	w.runOn("a")
	w.runOn("b")
	w.steps("wait 1m")
	for key, value := range w.entries {
		w.entries[key] = []byte(strings.NewReplacer(perNode, `"k":"v"`, `["hostname","UNIQUE"]`, "").Replace(string(value)))
	}
	w.forgetVolumes()
	return w
}

func TestUpgradeAdoptsTheVolumeOfAStoppedService(t *testing.T) {
	w := newGroupWorld(t)
	w.steps("wait 1m", "scale /shop/web 0", "is shop_web#1 KILLED")
	w.storeFormerHosts("/shop/web", "files", "a")
	w.forgetVolumes()
	w.steps("scale /shop/web 1")
	w.expectLaunches("b c a", "a")
}

func TestUpgradeAdoptsTheVolumeOfAJob(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.setJob(placement.JobVolumes{Ran: []string{"agent-c"}})
	if h := w.filesHome(); len(h.Copies) != 1 || h.Copies[0].Host != "c" {
		t.Errorf("got %+v, want a copy on c", h)
	}
}

func TestInstancesOfASplitVolumeKeepTheirCopies(t *testing.T) {
	w := newSplitWorld(t)
	if got := w.s.Storage().SplitVolumes(); len(got) != 1 || got[0].Volume != "/shop/files" || len(got[0].InUse) != 2 {
		t.Errorf("got the split volumes %+v", got)
	}
	w.steps("is shop_web#2 FAILED")
	w.expectLaunches("a c b", "b")
}

func TestNewUserOfASplitVolumeWaitsForAChoice(t *testing.T) {
	w := newSplitWorld(t)
	w.steps(userOf("indexer", "", "files"))
	w.expectLaunches("a b c")
	w.steps(userOf("pinned", `"constraints":[["hostname","IS","b"]],`, "files"))
	w.expectLaunches("a b c", "b")

	w.steps("wait 1m", "scale /shop/web 0", "is shop_web#1 shop_web#2 KILLED", "wait 1m")
	w.arrange(func(r *protection.ArrangementReport) {
		if r.Copy.Host == "a" {
			r.Error, r.Replaced = "deleted", true
		}
	})
	w.listDirectories()
	w.expectLaunches("a c b", "b")
	if got := w.s.Storage().SplitVolumes(); len(got) > 0 {
		t.Errorf("got the split volumes %+v", got)
	}
}

func TestOnlySelfReplicatingServiceStartsWithoutALostVolume(t *testing.T) {
	for fields, want := range map[string][]string{"": nil, `"selfReplicating":true,`: {"b"}} {
		w := newEmptyGroupWorld(t)
		w.steps(userOf("web", fields, "files"))
		w.runOn("a")
		w.arrange(nil)
		w.steps("nodes a b c")
		w.members[0].Status = registry.Agent_GONE.Enum()
		w.steps("is shop_web#1 GONE_BY_OPERATOR")
		w.expectLaunches("b", want...)
	}
}

func TestDeletionOfASplitVolumesCopyIsNoticedPromptly(t *testing.T) {
	for name, notice := range map[string]func(groupWorld){
		"listing": func(w groupWorld) { w.s.Storage().ConfirmSplitVolumes(w.now) },
		"polling": func(w groupWorld) { w.steps("wait 7s") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newSplitWorld(t)
			w.steps("scale /shop/web 0", "is shop_web#1 shop_web#2 KILLED", "wait 1m")
			w.arrange(nil)
			notice(w)
			w.arrange(func(r *protection.ArrangementReport) {
				if r.Copy.Host == "a" {
					r.Error, r.Replaced = "deleted", true
				}
			})
			if got := w.s.Storage().SplitVolumes(); len(got) > 0 {
				t.Errorf("got the split volumes %+v", got)
			}
		})
	}
}

func TestInstancesThatCannotShareTheNodeOfTheirVolumeHaveAnObstacle(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.steps(userOf("web", `"instances":2,"constraints":[["hostname","UNIQUE"]],`, "files"))
	if o := w.s.PlannedObstacle(w.s.App("/shop/web")); o == nil || !strings.Contains(o.Remedy, "mode: global") {
		t.Errorf("got the planned obstacle %v", o)
	}
	w.runOn("a")
	if o := w.s.services["/shop/web"].obstacle(); o == nil || !strings.Contains(o.Cause, "/shop/files") {
		t.Errorf("got the obstacle %v", o)
	}
}

func TestUniqueInstancesReturnToTheCopiesOfASplitVolume(t *testing.T) {
	w := newSplitWorld(t)
	w.steps("scale /shop/web 0", "is shop_web#1 shop_web#2 KILLED", "wait 1m",
		`change /shop/web :: {"instances":2,"constraints":[["hostname","UNIQUE"]]}`)
	web := w.s.services["/shop/web"]
	if o := web.volumeObstacle(web.App); o != nil {
		t.Errorf("got the obstacle %v", o)
	}
	w.expectLaunches("c a b", "a", "b")
}

func TestRefusalNamesTheVolumeAndItsDrainedNode(t *testing.T) {
	w := newGroupWorld(t)
	w.steps("nodes a b c")
	w.members[0].DrainInfo = &mesos.DrainInfo{}
	w.steps("is shop_web#1 KILLED")
	w.expectLaunches("b")

	const want = "the volume /shop/files is on a, which is drained: have an admin run `muster node reactivate a`"
	web := w.s.services["/shop/web"]
	if got := web.volumeExclusion(web.App, false)("agent-b"); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want the prefix %q", got, want)
	}
}

func TestVolumeThatIsMountedTwiceGetsOneCopy(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.deploy("web", "files", "files")
	w.wantCopies("in use on a")
}
