package kubernetes

import (
	"testing"

	"muster/node/frameworks/kubernetes/object"
)

func TestMachinesWithOneHostNameKeepTheirNodes(t *testing.T) {
	for _, c := range []struct {
		node, label string
		want        bool
	}{{"host", "a", false}, {"host", "b", true}, {"host", "c", false}, {nodeName("host", "a"), "c", true}} {
		s := &Scheduler{objects: newObjects(), machines: map[string]string{"a": "host", "b": "host", "c": "other"}}
		s.nodeObjects[c.node] = &object.Node{Meta: object.Meta{Labels: map[string]string{agentLabel: c.label}}}
		if got := s.needsSuffix("host", "a"); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
