package migrate

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"muster/consensus"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// readFromFixture returns the content of a member of an archive in testdata/releases.
func readFromFixture(file, member string) []byte {
	f := must(os.Open(file))
	defer f.Close()
	decompressed := must(zstd.NewReader(f))
	defer decompressed.Close()
	archive := tar.NewReader(decompressed)
	for path.Clean(must(archive.Next()).Name) != member {
	}
	return must(io.ReadAll(archive))
}

// snapshotOfFixture returns the replicated state of an archive in testdata/releases.
func snapshotOfFixture(file string) *registry.State {
	return must(consensus.Load(bytes.NewReader(readFromFixture(file, "shared/snapshot"))))
}

// statesWithServices returns the stored states by file name. Those in testdata/services are named after their commits,
// and have a deployment in progress and a spare volume.
func statesWithServices(t *testing.T) map[string]*registry.State {
	states := map[string]*registry.State{}
	for _, file := range must(filepath.Glob("testdata/releases/*.tar.zst")) {
		if filepath.Base(file) != "format1.tar.zst" {
			states[filepath.Base(file)] = snapshotOfFixture(file)
		}
	}
	for _, file := range must(filepath.Glob("testdata/services/*.json")) {
		var stored map[string]json.RawMessage
		if err := json.Unmarshal(must(os.ReadFile(file)), &stored); err != nil {
			t.Fatal(err)
		}
		var entries []*registry.Entry
		for key, value := range stored {
			entries = append(entries, put(servicesStore, key, value))
		}
		states[filepath.Base(file)] = stateWith(t, entries...)
	}
	return states
}

func TestServicesOfEarlierReleasesKeepRunning(t *testing.T) {
	states := statesWithServices(t)
	if len(states) == 0 {
		t.Fatal("found no stored states")
	}
	for name, state := range states {
		t.Run(name, func(t *testing.T) {
			before := decodeEntries[storedInstance](state.Entries(servicesStore), "instance/")
			migrateState(t, state)
			writes := leadServices(t, state)
			if err := state.Apply(registry.UpdateEntriesOp(writes...)); err != nil {
				t.Fatal(err)
			}

			after := decodeEntries[storedInstance](state.Entries(servicesStore), "instance/")
			maps.DeleteFunc(after, func(_ string, i storedInstance) bool { // the leader has adopted the group volumes
				return storage.GroupVolumePath(i.Service) != ""
			})
			unchanged := func(a, b storedInstance) bool {
				return a.Config == b.Config && a.Dormant == b.Dormant && b.hasIndex()
			}
			if len(before) == 0 || !maps.EqualFunc(before, after, unchanged) {
				t.Errorf("the instances changed from\n%+v\nto\n%+v", before, after)
			}
		})
	}
}

// leadServices runs the scheduler as a new leader whose tasks are all healthy, and returns its writes. It checks that
// no task is killed, and that deploying a stored definition again would change nothing.
func leadServices(t *testing.T, state *registry.State) []*registry.Entry {
	lookup := func(kind catalog.Kind, name string) (item catalog.Item, found bool) {
		found = json.Unmarshal(state.Entry("secrets", string(kind)+name), &item) == nil
		return item, found
	}
	policy := placementtest.Policy(&placementtest.Cluster{
		Agents: state.Agents, Secrets: lookup, HasSecretDir: func() bool { return true },
	})
	s := must(services.New([32]byte{}, state.Entries(servicesStore), policy))
	s.EnablePulls()
	s.EnablePins()
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	s.Handle(now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	all := s.Services(now, func(string) bool { return true })
	for _, sv := range all {
		for _, i := range sv.Instances {
			for _, task := range i.TaskIDs() {
				s.Handle(now, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{
					Status: &mesos.TaskStatus{
						TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: &i.Agent},
						State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: new(true),
					},
				}})
			}
		}
	}
	s.Tick(now)
	s.Tick(now.Add(time.Minute))

	for _, p := range s.Problems() {
		t.Errorf("%s: %s", p.ID, p.Reason)
	}
	for _, sv := range all {
		again := *s.App(sv.App.ID)
		steps, err := s.Plan(now, services.Update{Services: services.Change{again.ID: &again}, Force: true})
		if err != nil || (len(steps) > 0 && len(sv.Instances) == again.Instances) {
			t.Errorf("%s is unchanged, but has the steps %v and the error %v", again.ID, steps, err)
		}
	}
	writes, calls, _ := s.TakeOutput()
	for _, c := range calls {
		if c.GetKill() != nil {
			t.Errorf("%s was killed", c.GetKill().GetTaskId().GetValue())
		}
	}
	return writes
}
