package task

import (
	"testing"

	"muster/offers/listening"
	"muster/offers/mesos"
)

// Otherwise a new leader would stop an old instance before its replacement listens.
func TestReconciledStatusKeepsAwaitedPorts(t *testing.T) {
	want := listening.Status{Open: 1, Waiting: true}
	var reported, reconciled mesos.TaskStatus
	want.AddTo(&reported)
	(&Task{Msg: &mesos.Task{Statuses: []*mesos.TaskStatus{&reported}}}).AddHealth(&reconciled)
	if got := listening.StatusOf(&reconciled); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
