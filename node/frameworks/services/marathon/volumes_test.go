package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/node/frameworks/storage/protection"
	"muster/node/problems"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
)

// apiWithGroupVolume returns an API that tracks /shop/files on its only agent, where /shop/db has a persistent volume.
func apiWithGroupVolume(t *testing.T) *API { return apiWithWriter(t, dailyBackup, nil) }

const dailyBackup = `"backup":{"schedule":"@daily","to":"/backups"}`

// storedCopy is the stored form of a live or lost copy.
type storedCopy struct {
	services.Instance
	Lost bool `json:"lost,omitempty"`
}

// apiWithWriter is apiWithGroupVolume with other fields for /shop/db. edit changes each copy, and may be nil.
func apiWithWriter(t *testing.T, more string, edit func(*storedCopy)) *API {
	fields, err := definition.Parse([]byte(`{"id":"/shop/db","cmd":"x",` + more + `,
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}},
		{"containerPath":"/files","mode":"RW","groupVolume":"files"}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	db, err := fields.New()
	free, parseErr := resource.Parse("cpus:4;mem:4096;disk:1000;ports:[31000-31010]")
	if err := errors.Join(err, parseErr); err != nil {
		t.Fatal(err)
	}
	stored := map[string]any{
		"service/shop/db":    map[string]any{"app": db, "same": true},
		"volume/shop/@files": map[string]any{"group": "/shop", "name": "files"},
	}
	for _, id := range []string{"/shop/db", "/shop/@files"} {
		task := placement.TaskID(placement.InstanceID(id, "00000000-0000-4000-8000-000000000001"), 1)
		i := &storedCopy{Instance: services.Instance{
			Service: id, Task: task, Dormant: true, Agent: "a", Host: "a", Volumes: []placement.Volume{{Path: "data"}},
		}}
		if edit != nil {
			edit(i)
		}
		stored["instance/"+task] = i
	}
	entries := map[string][]byte{}
	for key, value := range stored {
		if entries[key], err = json.Marshal(value); err != nil {
			t.Fatal(err)
		}
	}
	info := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}, Hostname: new("a"), Resources: free.Proto()}
	agents := []*registry.Agent{{Info: info, Status: registry.Agent_ADMITTED.Enum()}}
	cluster := placementtest.Cluster{Agents: func() []*registry.Agent { return agents }}
	api, _ := startAPIWithPolicy(t, entries, placementtest.Policy(&cluster))
	api.info.Volumes = mover.New(mover.Config{})
	api.info.Machines = func(context.Context) []placement.Machine {
		return []placement.Machine{placement.MachineOf(info, free.Proto()...)}
	}
	return api
}

func TestCopiesOfGroupVolumesAreListedOnlyOnRequest(t *testing.T) {
	api := apiWithGroupVolume(t)
	api.info.Machines = nil
	const listed = `"groupVolume":"/shop/files"`
	if got := expect(t, api, exchange{"GET /v2/volumes", "", 200, "/shop/db"}); strings.Contains(got, listed) {
		t.Errorf("got %s", got)
	}
	expect(t, api, []exchange{
		{"GET /v2/volumes?groupVolumes=true", "", 200, listed},
		{"GET /v2/volumes?untracked=true", "", 200, listed},
		{"GET /v2/volumes?service=/shop/files", "", 200, listed},
	}...)
}

func TestKillOfAGroupVolumesCopyOnlyWipesALostOne(t *testing.T) {
	id := placement.InstanceID("/shop/@files", "00000000-0000-4000-8000-000000000001")
	named := `{"ids":["` + id + `"]}`
	expect(t, apiWithGroupVolume(t), []exchange{
		{"POST /v2/tasks/delete", named, 200, `"tasks":[]`},
		{"POST /v2/tasks/delete?scale=true", named, 422, "has no task"},
		{"POST /v2/tasks/delete?wipe=true", `{"ids":["` + id + `","other.1"]}`, 422, "has no task"},
		{"POST /v2/tasks/delete?wipe=true", named, 422, "muster volume rm /shop/files"},
	}...)

	lost := apiWithWriter(t, dailyBackup, func(i *storedCopy) { i.Lost = i.Service == "/shop/@files" })
	lost.info.Volumes = nil // no node can be asked
	expect(t, lost, []exchange{
		{"GET /v2/volumes?groupVolumes=true", "", 200, id},
		{"POST /v2/tasks/delete?wipe=true", named, 200, ""},
	}...)
	if got := expect(t, lost, exchange{"GET /v2/volumes?groupVolumes=true", "", 200, ""}); strings.Contains(got, id) {
		t.Errorf("the lost copy is still listed: %s", got)
	}
}

func TestGroupVolumeThatHasMovedUnnoticedIsObserved(t *testing.T) {
	api := apiWithGroupVolume(t)
	api.info.Machines = nil
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		s.Tick(now)
		for _, a := range s.Storage().Arrangements(now) {
			s.Storage().FinishArrangement(now, protection.ArrangementReport{Arrangement: a, Generation: 2})
		}
		return nil
	})
	var seen problems.Snapshot
	if err := api.Observe(t.Context(), &seen); err != nil || len(seen.Services) != 2 ||
		!strings.Contains(seen.Services[1].Shortfall, "muster volume recover") {
		t.Errorf("got %+v, %v", seen.Services, err)
	}
}
