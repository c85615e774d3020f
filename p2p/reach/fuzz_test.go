package reach

import (
	"encoding/json"
	"testing"

	"muster/p2p/host"
)

// FuzzObserved checks the filter for addresses that a peer reports for hole punching. Only a limited number of direct
// QUIC addresses may pass.
func FuzzObserved(f *testing.F) {
	f.Add([]byte(`{"addresses":["/ip4/1.2.3.4/udp/1/quic-v1","/ip4/1.2.3.4/tcp/1","/ip4/1.2.3.4/udp/1/quic-v1/p2p-circuit","x"]}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var o observed
		if json.Unmarshal(raw, &o) != nil {
			return
		}
		addrs := o.quic()
		if len(addrs) > maxPunches {
			t.Errorf("quic() returned %d addresses, want at most %d", len(addrs), maxPunches)
		}
		for _, a := range addrs {
			if !isQUIC(a) || host.IsRelayed(a) {
				t.Errorf("quic() returned address %s, want only direct QUIC addresses", a)
			}
		}
	})
}
