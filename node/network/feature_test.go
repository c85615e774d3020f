package network

import (
	"testing"

	"muster/node/netmap"
)

func TestServiceAddressesNameTheClientsInEffect(t *testing.T) {
	internal := &netmap.Compose{Networks: []string{"shop_back"}, Internal: true, MembersOnly: true}
	for want, s := range map[string]*netmap.Service{
		"":                                      {},
		"/shop /admin":                          {AllowFrom: []string{"/shop", "/admin"}},
		"/shop (only the members of shop_back)": {AllowFrom: []string{"/shop"}, Compose: internal},
	} {
		s.ID, s.Name = "/shop/db", netmap.ServiceName("/shop/db")
		f := &Feature{Local: NewLocalMap(&netmap.Map{
			Nodes: map[netmap.NodeID]*netmap.Node{"a": {}}, Services: map[string]*netmap.Service{s.Name: s},
		})}
		if got := f.ServiceAddresses(s.ID).Clients; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
