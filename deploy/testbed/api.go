package testbed

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"muster/node/client"
)

// Members is one node's view of the cluster membership.
type Members struct {
	ClusterID string   `json:"cluster_id"`
	Leader    string   `json:"leader"` // peer ID of the leader
	Term      uint64   `json:"term"`
	Nodes     []Member `json:"nodes"`
}

// Member is one node in Members.
type Member struct {
	Peer    string `json:"peer"`
	Name    string `json:"name"`
	Role    string `json:"role"`
	Alive   bool   `json:"alive"`
	Version string `json:"version"`
}

// LeaderName returns the leader's name, or "" if no leader is known.
func (m Members) LeaderName() string {
	for _, n := range m.Nodes {
		if n.Peer == m.Leader {
			return n.Name
		}
	}
	return ""
}

// Voters returns the names of the voters, including the leader.
func (m Members) Voters() []string {
	var out []string
	for _, n := range m.Nodes {
		if n.Role == "voter" || n.Role == "leader" {
			out = append(out, n.Name)
		}
	}
	return out
}

// API returns the address of this node's cluster API.
func (m *Machine) API() string { return m.IP + ":5050" }

// AgentAPI returns the address of this node's agent API.
func (m *Machine) AgentAPI() string { return m.IP + ":5051" }

// Members queries the daemon for the cluster membership.
func (m *Machine) Members(ctx context.Context) (members Members, err error) {
	err = m.GetJSON(ctx, "/muster/v1/nodes", &members)
	return members, err
}

// Metric reads one value of the daemon's metrics.
func (m *Machine) Metric(ctx context.Context, name string) (float64, error) {
	values := map[string]float64{}
	if err := m.GetJSON(ctx, "/metrics/snapshot", &values); err != nil {
		return 0, err
	}
	v, ok := values[name]
	if !ok {
		return 0, fmt.Errorf("%s has no metric %s", m.Name, name)
	}
	return v, nil
}

// GetJSON fetches path from the daemon's API and decodes the response.
func (m *Machine) GetJSON(ctx context.Context, path string, into any) error {
	c, err := m.Client(client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return c.GetJSON(ctx, path, into)
}

// Client returns an API client that connects from the daemon's host. It overrides cfg.Address.
func (m *Machine) Client(cfg client.Config) (*client.Client, error) {
	cfg.Address = m.API()
	if cfg.Token == "" && cfg.Principal == "" {
		cfg.Token = m.Token
	}
	if m.Host != nil {
		cfg.Transport = &http.Transport{DialContext: m.Dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
	}
	return client.New(cfg)
}

// Dial opens a connection from the daemon's host. The address must be an IP address, not a name, so that the socket is
// created on this goroutine and thus in the host's network namespace.
func (m *Machine) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = m.Host.Do(func() error {
		conn, err = (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}
