package cluster

import (
	"net/netip"
	"testing"
)

func TestChangedRedirectInvalidatesOnlyItsFlows(t *testing.T) {
	client := netip.MustParseAddr("10.213.1.2")
	former, current := client.Next(), client.Next().Next()
	moved, none := redirects{{client, former}: current}, redirects{}
	direct := Flow{Client: client, Destination: former, Server: former}
	translated := Flow{Client: client, Destination: former, Server: current}
	if !moved.invalidates(none, direct) || !none.invalidates(moved, translated) {
		t.Error("a flow stays with the previous container")
	}
	if moved.invalidates(none, translated) || none.invalidates(none, translated) {
		t.Error("a correct or unrelated flow is deleted")
	}
}
