//go:build release

package p2p_test

import (
	"testing"
	"time"
)

func TestWorkerPostponesOtherVotersWhileManyNodesConnect_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		const worker, restarting = large - 1, 12
		restartOthers := func(seconds int) {
			for range seconds {
				for i := voters; i < voters+restarting; i++ {
					f.Stop(i)
					f.Start(i)
				}
				// Connect the restarting workers to the leader explicitly, because they may dial another voter first.
				for i := voters; i < voters+restarting; i++ {
					_ = dial(t, f.Mesh(i), f.Mesh(0).ID(), "echo").Reset()
				}
				elapse(time.Second)
			}
		}
		serveEcho(f.Cluster)
		restartOthers(6)
		f.Mesh(worker).Disconnect(f.Mesh(1).ID())
		if restartOthers(9); f.connected(worker, 1) || !f.Mesh(worker).LeaderBusy() {
			t.Errorf("during the surge: connected = %t, LeaderBusy = %t; want false and true",
				f.connected(worker, 1), f.Mesh(worker).LeaderBusy())
		}
		if elapse(time.Minute); !f.connected(worker, 1) || f.Mesh(worker).LeaderBusy() {
			t.Errorf("after the surge: connected = %t, LeaderBusy = %t; want true and false",
				f.connected(worker, 1), f.Mesh(worker).LeaderBusy())
		}
	})
}
