package builtin

import (
	"testing"

	"muster/node/frameworks/app"
)

func TestEachPortOfARangeCountsTowardsTheLimit(t *testing.T) {
	a := &app.App{Publish: []app.Published{{Port: 3478}, {Port: 49152, EndPort: 65535}}}
	if got := countNodePorts(a); got != 16385 {
		t.Errorf("got %d ports, want 16385", got)
	}
}
