package reach

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/directory"
)

func TestRelayCannotInvalidateItsClientsRecord(t *testing.T) {
	relay, record := peer.ID("\x12\x20"+strings.Repeat("r", 32)), &directory.Record{Name: "n"}
	announced := []string{"/dns/" + strings.Repeat("a", 480) + "/tcp/1", "/ip4/127.0.0.1/tcp/1"}
	if err := directory.CheckRecord(record, announced); err != nil {
		t.Fatal(err)
	}
	circuits := circuitAddresses(relay, announced)
	if err := directory.CheckRecord(record, circuits); err != nil || len(circuits) != 1 {
		t.Errorf("got %d addresses and %v, want one valid address", len(circuits), err)
	}
}
