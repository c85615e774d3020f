package marathon

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/node/frameworks/services/protection"
	"muster/node/problems"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// apiWithGroupVolume returns an API that tracks /shop/files on its only agent.
func apiWithGroupVolume(t *testing.T) *API {
	task := placement.TaskID(placement.InstanceID("/shop/@files", "00000000-0000-4000-8000-000000000001"), 0)
	live, err := json.Marshal(&services.Instance{
		Service: "/shop/@files", Task: task, Dormant: true, Agent: "a", Volumes: []placement.Volume{{Path: "files"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	agents := []*registry.Agent{{
		Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}}, Status: registry.Agent_ADMITTED.Enum(),
	}}
	api, _ := startAPIWithPolicy(t, map[string][]byte{
		"volume/shop/@files": []byte(`{"group":"/shop","name":"files"}`), "instance/" + task: live,
	}, placement.Policy{Agents: func() []*registry.Agent { return agents }})
	return api
}

// The drain of 0.5.0 moves every entry of the list, and then waits forever for a service with its ID.
func TestCopiesOfGroupVolumesAreListedOnlyOnRequest(t *testing.T) {
	api := apiWithGroupVolume(t)
	const listed = `"groupVolume":"/shop/files"`
	expect(t, api, []exchange{
		{"GET /v2/volumes", "", 200, `{"volumes":[]}`},
		{"GET /v2/volumes?groupVolumes=true", "", 200, listed},
		{"GET /v2/volumes?untracked=true", "", 200, listed},
		{"GET /v2/volumes?service=/shop/files", "", 200, listed},
	}...)
}

func TestGroupVolumeThatHasMovedUnnoticedIsObserved(t *testing.T) {
	api := apiWithGroupVolume(t)
	api.info.Volumes = mover.New(mover.Config{})
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		s.Tick(now)
		for _, a := range s.Arrangements(now) {
			s.FinishArrangement(now, protection.ArrangementReport{Arrangement: a, Generation: 2})
		}
		return nil
	})
	var seen problems.Snapshot
	if err := api.Observe(t.Context(), &seen); err != nil || len(seen.Services) != 1 ||
		!strings.Contains(seen.Services[0].Shortfall, "muster volume recover") {
		t.Errorf("got %+v, %v", seen.Services, err)
	}
}
