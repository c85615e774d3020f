package marathon

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/mover"
	"muster/offers/mesos"
)

func TestUnrelatedWorkerReadsBackupsOnlyIfNamed(t *testing.T) {
	api := newAPI(t)
	api.info.Machines = func(context.Context) []placement.Machine {
		return []placement.Machine{placement.MachineOf(&mesos.AgentInfo{
			Id: &mesos.AgentID{Value: new("worker")}, Attributes: []*mesos.Attribute{{
				Name: new("muster.confined"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")},
			}},
		})}
	}
	var asked atomic.Bool
	api.info.Volumes = mover.New(mover.Config{
		Term: func() uint64 { return 1 }, Peer: func(agent string) string { return agent },
		Dial: func(_ context.Context, peer string) (net.Conn, error) {
			asked.CompareAndSwap(false, peer == "worker")
			return nil, errors.New("unreachable")
		},
	})
	const list = "GET /v2/backups/stored?service=/db&from=/backups"
	if expect(t, api, exchange{list, "", 422, "--node"}); asked.Load() {
		t.Error("the worker was asked")
	}
	if expect(t, api, exchange{list + "&agentId=worker", "", 422, "unreachable"}); !asked.Load() {
		t.Error("the named worker was not asked")
	}
}

func TestBackupsOfAGroupVolumeWithoutCopiesAreListedByItsPath(t *testing.T) {
	api, _ := startAPIWithPolicy(t, map[string][]byte{
		"volume/shop/@bk": []byte(`{"group":"/shop","name":"bk","backup":{"schedule":"0 3 * * *","to":"/backups"}}`),
	}, placement.Policy{Cluster: placement.EmptyCluster{}, GroupVolumes: &placement.GroupVolumes{}})
	api.info.Volumes = mover.New(mover.Config{
		Term: func() uint64 { return 1 }, Peer: func(agent string) string { return agent },
		Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("unreachable") },
	})
	expect(t, api, exchange{"GET /v2/backups/stored?service=/shop/bk", "", 422, "/backups: "})
}
