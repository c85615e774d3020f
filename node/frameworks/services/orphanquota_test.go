package services

import (
	"testing"

	"muster/node/frameworks/placement"
)

func TestQuotaCountsOrphanedReservations(t *testing.T) {
	const create = `run :: {"id":"/shop/db","cmd":"x","user":"nobody",` +
		`"container":{"volumes":[{"containerPath":"v","persistent":{"size":100}}]}}`
	var machines []placement.Machine
	w := newQuotaWorld(t)
	w.cluster.Unoffered = func() []placement.Machine { return machines }
	w.changeLeader()
	w.quota["disk"] = 100
	w.expect(1, 1, create)
	v := w.s.Storage().Volumes(nil)[0]
	change := placement.VolumeChange{Group: "/shop", Owner: "/shop/db", Reserves: true}
	if w.s.CheckVolumeRequest(change, nil, machines) == nil {
		t.Error("a deployer may change the volumes of a service in the host network")
	}
	moveWorld{w.world}.steps(w.all("/shop/db", "RUNNING"), "stop /shop/db force", w.all("/shop/db", "KILLED"))
	w.s.Storage().CancelWipe(w.now, v.Instance)
	w.take()
	machines = w.reservations()
	for _, limit := range []float64{99, 100} {
		w.quota["disk"] = limit
		if err := w.s.CheckVolumeRequest(change, nil, machines); (err == nil) != (limit == 100) {
			t.Errorf("undelete with 100 of %v MiB in use: got %v", limit, err)
		}
	}
	w.changeLeader()
	w.expect(1, 1, create)
	machines = nil
	w.expect(2, 1)
}
