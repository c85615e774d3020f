package job

import (
	"fmt"
	"time"
)

// obstacleGrace is how long a command waits despite a final obstacle, because a suitable node may be joining.
const obstacleGrace = 10 * time.Second

// obstacleWatch decides when to stop waiting for a run that cannot start. The zero value is ready to use.
type obstacleWatch struct{ since time.Time }

// check returns an error once the run has had a final obstacle for obstacleGrace.
func (w *obstacleWatch) check(now time.Time, job string, r run) error {
	if !r.Obstacle.Final() {
		w.since = time.Time{}
		return nil
	}
	if w.since.IsZero() {
		w.since = now
	}
	if now.Sub(w.since) < obstacleGrace {
		return nil
	}
	return fmt.Errorf("run %s cannot start: %v\nthe run stays queued with this definition; `muster job stop %s %[1]s` stops it",
		r.ID, r.Obstacle, job)
}
