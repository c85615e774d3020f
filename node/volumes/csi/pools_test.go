package csi

import (
	"testing"

	"muster/isolate/volume/csi/protocol"
)

// namedPools is a cluster in which each member's pool has the member's name.
type namedPools struct{ Cluster }

func (namedPools) Alive(string) bool       { return true }
func (namedPools) Pool(peer string) string { return peer }

func TestControllerServesOnlyItsPool(t *testing.T) {
	c := &Catalog{cluster: namedPools{}, reports: map[string]report{}, peers: map[string]string{}}
	controller := []protocol.PluginStatus{{Name: "disk", Type: protocol.Controller}}
	c.Report(Node{Peer: "shops"}, controller)
	v := Volume{Plugin: "disk", Secrets: map[string]string{"key": "/storage"}}
	for peer, want := range map[string]bool{"shops": true, "office": false, "": false} {
		if _, err := c.controllerFor(v, peer); (err == nil) != want {
			t.Errorf("controller for %q: got %v", peer, err)
		}
	}
	v.Secrets = nil
	if _, err := c.controllerFor(v, ""); err != nil {
		t.Errorf("controller for a new volume without secrets: %v", err)
	}
	c.Report(Node{Peer: "default", Name: "z"}, controller)
	for _, peer := range []string{"office", ""} {
		if p, err := c.controllerFor(v, peer); p.Node.Peer != "default" {
			t.Errorf("controller for %q: got %v, %v, want the one in the default pool", peer, p.Node, err)
		}
	}
}
