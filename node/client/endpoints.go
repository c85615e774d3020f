package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	endpointsPath = "/muster/v1/endpoints"
	nodesPath     = "/muster/v1/nodes"

	othersTimeout = 10 * time.Second
	maxEndpoints  = 32 // nodes list DNS names and responding nodes first
)

// nodesView is the part of the response of nodesPath that this package needs.
type nodesView struct {
	ClusterID string `json:"cluster_id"`
	Leader    string `json:"leader"`
	Nodes     []struct {
		Alive    bool   `json:"alive"`
		Self     bool   `json:"self"`
		API      string `json:"api"`
		Confined bool   `json:"confined"`
	} `json:"nodes"`
}

// endpoints requests the addresses that may receive credentials from c's node.
func (c *Client) endpoints(ctx context.Context) ([]*Client, error) {
	var response struct {
		API []string `json:"api"`
	}
	if err := c.GetJSON(ctx, endpointsPath, &response); err != nil {
		return nil, err
	}
	return c.atEach(response.API), nil
}

// atEach returns a client for each distinct address that can be used from here, up to maxEndpoints.
func (c *Client) atEach(addresses []string) []*Client {
	var nodes []*Client
	for _, address := range addresses {
		if node, ok := c.atUsable(address); ok && indexOf(nodes, node) < 0 && len(nodes) < maxEndpoints {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// atUsable is like At for an address that a node has reported. A remote node's loopback address is not usable.
func (c *Client) atUsable(address string) (*Client, bool) {
	if loopback(address) && !loopback(c.base.Host) {
		return nil, false
	}
	node, err := c.At(address)
	return node, err == nil
}

// Others returns a client for every other live node that c's node knows about. The clients have the same configuration
// as c. Nodes that listen only on a loopback address are omitted, unless c also uses a loopback address. The
// workers and gateways of a secured cluster are omitted too, because they must not receive the credentials.
//
// To fail over between nodes, use a Cluster, which also knows DNS names and keeps its list current.
func (c *Client) Others(ctx context.Context) ([]*Client, error) {
	ctx, cancel := context.WithTimeout(ctx, othersTimeout)
	defer cancel()
	var view nodesView
	if err := c.GetJSON(ctx, nodesPath, &view); err != nil {
		return nil, err
	}
	var others []*Client
	for _, n := range view.Nodes {
		if !n.Alive || n.Self || n.Confined {
			continue
		}
		if other, ok := c.atUsable(n.API); ok && other.Address() != c.Address() {
			others = append(others, other)
		}
	}
	return others, nil
}

// indexOf returns the position of the client with the same address as node, or -1.
func indexOf(nodes []*Client, node *Client) int {
	return slices.IndexFunc(nodes, func(n *Client) bool { return n.Address() == node.Address() })
}

// hasStatus reports whether err is a response with one of the given HTTP statuses.
func hasStatus(err error, codes ...int) bool {
	status, ok := errors.AsType[*StatusError](err)
	return ok && slices.Contains(codes, status.Code)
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
