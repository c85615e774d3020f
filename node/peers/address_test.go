package peers

import (
	"strings"
	"testing"

	"muster/node/apitypes/address"
	"muster/p2p/directory"
)

func TestMachineAddressIsAnAnnouncedOne(t *testing.T) {
	for name, c := range map[string]struct {
		announced, agentAPI string
		want                string
	}{
		"first of the list":        {announced: "172.30.0.1 10.0.0.5", want: "172.30.0.1"},
		"agent API":                {announced: "192.168.1.10 10.0.0.5", agentAPI: "10.0.0.5:1", want: "10.0.0.5"},
		"agent API behind a proxy": {announced: "192.168.1.10", agentAPI: "10.0.0.5:1", want: "192.168.1.10"},
		"loopback only":            {announced: "127.0.0.1", agentAPI: "127.0.0.2:1", want: "127.0.0.1"},
		"none":                     {},
	} {
		d := directory.Node{Addresses: []string{"/ip4/10.0.0.7/tcp/1/p2p/x/p2p-circuit", "/dns4/h/tcp/1", "", "/"}}
		d.AgentAPI = c.agentAPI
		for ip := range strings.FieldsSeq(c.announced) {
			protocol := "/ip4/"
			if strings.Contains(ip, ":") {
				protocol = "/ip6/"
			}
			d.Addresses = append(d.Addresses, protocol+ip+"/tcp/5055")
		}
		if got := address.String(d); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
