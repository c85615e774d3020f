package client

import (
	"context"
	"net"
	"net/netip"
	"time"
)

const othersTimeout = 10 * time.Second

// Others returns a client for every other live node that c's node knows about. The clients have the same configuration
// as c. Nodes that listen only on a loopback address are omitted, unless c also uses a loopback address. The
// workers and gateways of a secured cluster are omitted too, because they must not receive the credentials.
func (c *Client) Others(ctx context.Context) ([]*Client, error) {
	ctx, cancel := context.WithTimeout(ctx, othersTimeout)
	defer cancel()
	var view struct {
		Nodes []struct {
			Alive    bool   `json:"alive"`
			Self     bool   `json:"self"`
			API      string `json:"api"`
			Confined bool   `json:"confined"`
		} `json:"nodes"`
	}
	if err := c.GetJSON(ctx, "/muster/v1/nodes", &view); err != nil {
		return nil, err
	}
	var others []*Client
	for _, n := range view.Nodes {
		if !n.Alive || n.Self || n.Confined || n.API == "" || loopback(n.API) && !loopback(c.base.Host) {
			continue
		}
		if other, err := c.At(n.API); err == nil && other.Address() != c.Address() {
			others = append(others, other)
		}
	}
	return others, nil
}

// loopback reports whether host:port is a loopback address.
func loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
