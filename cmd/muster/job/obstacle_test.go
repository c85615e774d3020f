package job

import (
	"testing"
	"time"

	"muster/node/frameworks/placement"
)

func TestWaitFailsOnlyWhileTheObstacleStaysFinal(t *testing.T) {
	var watch obstacleWatch
	now := time.Now()
	for i, step := range []struct{ final, fails bool }{{}, {}, {final: true}, {}, {final: true}, {true, true}} {
		now = now.Add(obstacleGrace)
		err := watch.check(now, "report", run{Obstacle: &placement.Obstacle{AwaitsNodes: !step.final}})
		if (err != nil) != step.fails {
			t.Errorf("step %d: got %v", i, err)
		}
	}
}
