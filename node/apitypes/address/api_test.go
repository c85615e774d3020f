package address

import (
	"testing"

	"muster/p2p/directory"
)

func TestAPIIsNeverAClosedPort(t *testing.T) {
	for _, test := range []struct{ mesh, api, want string }{
		{"192.0.2.1", "192.0.2.1:5050", "192.0.2.1:5050"},
		{"192.0.2.1", "192.0.2.2:6000", "192.0.2.2:6000"}, // its second interface
		{"192.0.2.1", "10.0.0.1:5050", "192.0.2.1:5050"},  // translated
		{"192.0.2.1", "127.0.0.1:5050", "invalid AddrPort"},
		{"192.0.2.1", "", "invalid AddrPort"},
		{"127.0.0.2", "127.0.0.1:5050", "127.0.0.1:5050"},
	} {
		var d directory.Node
		d.API, d.Labels = test.api, map[string]string{}
		d.Addresses = []string{"/ip4/" + test.mesh + "/tcp/5055", "/ip4/192.0.2.2/tcp/5055"}
		if got := API(d).String(); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
