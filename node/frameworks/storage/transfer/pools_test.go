package transfer

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestNodeInAnotherPoolGetsNoBackupCredentials(t *testing.T) {
	a := must(must(definition.Parse([]byte(`{"id":"/db","cmd":"serve","pools":["vault"]}`))).New())
	agents := []*registry.Agent{{Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("1")}}}}
	entries := map[string][]byte{"service/db": must(json.Marshal(map[string]any{"app": a, "same": true}))}
	s := must(services.New([32]byte{}, entries, placementtest.Policy(&placementtest.Cluster{Agents: func() []*registry.Agent { return agents }})))
	w := newLiveWorker(LiveConfig{
		Do: func(_ context.Context, f func(*services.Scheduler, time.Time) error) error { return f(s, time.Now()) },
	})
	v := storage.VolumeSet{Service: "/db", Reservation: placement.Reservation{Agent: "1"}}
	_, err := w.Backup(t.Context(), v, Target{Store: &wire.Store{Credentials: []byte("key")}}, nil, nil)
	if err == nil || !strings.Contains(err.Error(), "in the pool default") {
		t.Errorf("got %v, want an error that names the node's pool", err)
	}
}
