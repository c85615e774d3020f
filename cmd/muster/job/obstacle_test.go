package job

import (
	"testing"
	"time"

	"muster/node/frameworks/placement"
)

func TestWaitFailsOnlyWhileTheLeaderKeepsAdvisingIt(t *testing.T) {
	var watch obstacleWatch
	now := time.Now()
	for i, step := range []struct{ advised, fails bool }{{}, {}, {advised: true}, {}, {advised: true}, {true, true}} {
		now = now.Add(obstacleGrace)
		err := watch.check(now, "report", run{Obstacle: &placement.Obstacle{}, StopWaiting: step.advised})
		if (err != nil) != step.fails {
			t.Errorf("step %d: got %v", i, err)
		}
	}
}
