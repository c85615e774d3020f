package marathon

import (
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services/mover"
	"muster/node/frameworks/storage"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func TestRetainedCopyIsNotStoredAmongTheScheduledBackups(t *testing.T) {
	owner, r := &definition.App{ID: "/db", Backup: &definition.Backup{To: "/backups"}}, httptest.NewRequest("POST", "/", nil)
	for _, to := range []string{"", "/backups/"} {
		_, err := newAPI(t).storeForCopy(r, storage.VolumeSet{State: storage.Retained}, owner, BackupRequest{To: to})
		if err == nil || !strings.Contains(err.Error(), "mistake") {
			t.Errorf("to %q: got the error %v", to, err)
		}
	}
}

func TestCopyOutsideThePoolsGetsNoCredentials(t *testing.T) {
	agent := &registry.Agent{Info: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("a")}}}
	policy := placementtest.Policy(&placementtest.Cluster{Agents: func() []*registry.Agent { return []*registry.Agent{agent} }})
	api, _ := startAPIWithPolicy(t, nil, policy)
	v := storage.VolumeSet{State: storage.Retained, Reservation: placement.Reservation{Agent: "a"}}
	owner, body := &definition.App{ID: "/db", Pools: []string{"shops"}}, BackupRequest{To: "s3://backups", Secret: "s3"}
	api.info.Volumes = mover.New(mover.Config{Secret: func(_, _, _ string) ([]byte, error) { return nil, nil }})
	_, err := api.storeForCopy(httptest.NewRequest("POST", "/", nil), v, owner, body)
	if err == nil || !strings.Contains(err.Error(), "may not get the credentials") {
		t.Errorf("got the error %v", err)
	}
}
