package marathon

import (
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/node/problems"
)

func TestMessagesNameGroupVolumesByTheirPaths(t *testing.T) {
	api, _ := startAPIWithPolicy(t, map[string][]byte{
		"service/shop/db":           []byte(`{"same":true,"app":{"id":"/shop/db","cmd":"x"}}`),
		"volume/shop/@db":           []byte(`{"group":"/shop","name":"db"}`),
		"volume/shop/@compose@a.sh": []byte(`{"group":"/shop","name":"compose/a.sh"}`),
		"move/m": []byte(`{"id":"m","service":"/shop/@compose@a.sh","kind":"restore","phase":"failed","upload":"x",
			"error":"damaged"}`),
	}, placement.Policy{Cluster: placement.EmptyCluster{}, GroupVolumes: &placement.GroupVolumes{}})
	api.info.Volumes = mover.New(mover.Config{})
	inScheduler(t, api, func(s *services.Scheduler, _ time.Time) error {
		const want = "/shop/compose/a.sh. A service hides /shop/@db, and /x/@y is unknown."
		if got := s.Storage().PlainNames("/shop/@compose@a.sh. A service hides /shop/@db, and /x/@y is unknown."); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		s.Policy().GroupVolumes.SetJobs(nil, true) // a restore waits for that
		return nil
	})
	expect(t, api, exchange{
		"POST /v2/moves", `{"serviceId":"/shop/compose/a.sh","kind":"restore"}`, 422, "/shop/compose/a.sh has no backup",
	})
	var seen problems.Snapshot
	if err := api.Observe(t.Context(), &seen); err != nil {
		t.Fatal(err)
	}
	if len(seen.Moves) != 1 || seen.Moves[0].Service != "/shop/compose/a.sh" {
		t.Errorf("got the moves %+v", seen.Moves)
	}
}

func TestGroupVolumeIsNoApp(t *testing.T) {
	api, _ := startAPIWithPolicy(t, map[string][]byte{
		"volume/shop/@compose@a": []byte(`{"group":"/shop","name":"compose/a"}`),
		"move/m":                 []byte(`{"id":"m","service":"/shop/@compose@a","kind":"restore","phase":"failed"}`),
	}, placement.Policy{Cluster: placement.EmptyCluster{}, GroupVolumes: &placement.GroupVolumes{}})
	const app = "/v2/apps/shop/@compose@a"
	for _, call := range []string{
		"GET " + app, "DELETE " + app, "POST " + app + "/restart", "GET " + app + "/tasks", "DELETE " + app + "/tasks",
		"GET " + app + "/versions/1", "POST " + app + "/pause", "POST " + app + "/rebalance", "PATCH " + app, "PUT " + app,
	} {
		expect(t, api, exchange{call, `{"instances":0}`, 404, "does not exist"})
	}
}
