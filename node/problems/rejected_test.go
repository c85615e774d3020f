package problems

import (
	"strings"
	"testing"
)

func TestRejectionIsNotMistakenForLostMachine(t *testing.T) {
	for want, n := range map[string]Node{
		"token create --role worker": {Peer: "a", State: "silent", Role: "worker", Fault: MissedRotation},
		"by hand":                    {Peer: "a", State: "silent", Role: "voter", Fault: OldRelease},
		"on another node":            {Peer: "a", State: "silent", Role: "voter", Rejects: true},
	} {
		var f findings
		if f.checkNodes(&Snapshot{Nodes: []Node{n}}); len(f) != 1 || !strings.Contains(f[0].Remedy, want) {
			t.Errorf("%+v: got %+v, want the remedy %q", n, f, want)
		}
	}
}
