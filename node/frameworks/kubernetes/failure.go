package kubernetes

import (
	"cmp"
	"time"

	"muster/offers/mesos"
)

const maxBackoff = time.Minute

// A failure describes the consecutive failures of a launch. The zero value means none.
type failure struct {
	host    string // set only for nodes
	message string
	backoff time.Duration
	retryAt time.Time
}

func (f *failure) record(now time.Time, status *mesos.TaskStatus) {
	f.message = cmp.Or(status.GetMessage(), status.GetState().String())
	f.delay(now)
}

// delay postpones the next attempt.
func (f *failure) delay(now time.Time) {
	f.backoff = min(max(2*f.backoff, time.Second), maxBackoff)
	f.retryAt = now.Add(f.backoff)
}
