package recovery

import (
	"errors"
	"strings"
	"testing"
	"time"

	"muster/node/peers"
)

func TestRecoveryIsRefusedIfClusterMayBeAlive(t *testing.T) {
	three, five := []string{"a", "b", "c"}, []string{"a", "b", "c", "d", "e"}
	for _, c := range []struct {
		name   string
		voters []string // according to node a
		others Others
		want   error
		text   string
	}{
		{"the others have a leader", three, Others{Leader: "c", HeardFrom: "w", Silent: []string{"b", "c"}}, ErrLives, "w is responding and follows the leader c (which is unreachable from here"},
		{"it was removed", three, Others{Refused: "b rejects this node", Answering: []string{"c"}}, ErrLives, "rejects this node"},
		{"one more makes a majority", three, Others{Answering: []string{"b"}, Silent: []string{"c"}}, ErrLives, "start this node's daemon"},
		{"cut off", three, Others{Silent: []string{"b", "c"}}, ErrUnsure, "unreachable from here (b, c)"},
		{"cut off with another", five, Others{Answering: []string{"b"}, Silent: []string{"c", "d", "e"}}, ErrUnsure, "unreachable from here (c, d, e)"},
		{"the unresponsive voters are not a majority", five, Others{Stopped: []string{"b", "c"}, Silent: []string{"d", "e"}}, nil, ""},
		{"all are stopped", three, Others{Stopped: []string{"b", "c"}}, nil, ""},
		{"it was recovered before", []string{"a"}, Others{}, nil, ""},
		{"a standby whose only voter is unresponsive", []string{"b"}, Others{Silent: []string{"b"}}, ErrUnsure, "unreachable from here (b)"},
	} {
		err := c.others.Judge(&Kept{Node: "a", Voters: c.voters})
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestRestoreEpochExceedsAllKnownEpochs(t *testing.T) {
	var o Others
	ahead := clockEpoch(time.Now()) + epochsApart
	for _, epoch := range []uint64{ahead, 7} {
		o.addResult("worker", visited{view: peers.QuorumView{Epoch: epoch}}, released(t), false)
	}
	if got := o.nextEpoch(); got <= ahead {
		t.Errorf("epoch %d is not greater than %d", got, ahead)
	}
}
