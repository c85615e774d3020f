package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/testbed"
	"muster/node/client"
)

// Node is one node of a Cluster.
type Node struct {
	*testbed.Machine
	T *testing.T
}

// MustStart restarts a stopped daemon.
func (d *Node) MustStart() {
	d.T.Helper()
	if err := d.Start(); err != nil {
		d.T.Fatal(err)
	}
}

// RestartWith kills the daemon and restarts it with the given arguments.
func (d *Node) RestartWith(args ...string) {
	d.T.Helper()
	d.Kill()
	d.Args = args
	d.MustStart()
}

// AwaitHealthy waits until the daemon's unauthenticated health endpoint responds.
func (d *Node) AwaitHealthy() {
	d.T.Helper()
	Await(d.T, "the daemon to respond", func() bool {
		r, err := http.Get("http://" + d.API() + "/health")
		if err != nil {
			return false
		}
		r.Body.Close()
		return r.StatusCode == http.StatusOK
	})
}

// ClientAt returns an API client for the given address. The client uses the same credentials as the CLI.
func (d *Node) ClientAt(address string, format client.Format) *client.Client {
	d.T.Helper()
	cfg := client.Config{Address: address, Format: format, Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")}
	if cfg.Principal == "" {
		cfg.Token = d.Token
	}
	c, err := client.New(cfg)
	if d.Host != nil { // the daemon's addresses are reachable only from its own host
		c, err = d.Client(cfg)
	}
	if err != nil {
		d.T.Fatal(err)
	}
	d.T.Cleanup(c.Close)
	return c
}

// URL returns the base URL of the cluster API, with the admin's credentials.
func (d *Node) URL() string { return d.url(d.API()) }

// AgentURL returns the base URL of the agent API, with the admin's credentials.
func (d *Node) AgentURL() string { return d.url(d.AgentAPI()) }

func (d *Node) url(address string) string {
	if d.Token == "" {
		return "http://" + address
	}
	return "http://admin:" + d.Token + "@" + address
}

// JoinToken is the output of `muster token create`.
type JoinToken struct {
	ID    string  `json:"id"`
	Role  string  `json:"role"`
	Uses  *uint32 `json:"uses"`
	Token string  `json:"token"`
}

// NewJoinToken runs `muster token create` with the given flags. Unless they name a role, the token admits any.
func (d *Node) NewJoinToken(args ...string) (t JoinToken) {
	d.T.Helper()
	create := []string{"token", "create", "--role", "any", "--api", d.API(), "-o", "json"}
	ParseJSON(d.T, d.CLI(append(create, args...)...), &t)
	return t
}

// JoinNewMember joins a new member in a temporary directory without starting its daemon.
func (d *Node) JoinNewMember(text string) (dir string, err error) {
	dir = filepath.Join(d.T.TempDir(), "node")
	_, err = TryCLI("join", text, "--dir", dir, "--no-mdns", "--name", "newcomer-"+filepath.Base(filepath.Dir(dir)))
	return dir, err
}

// QuorumReport is the quorum status that the CLI prints.
type QuorumReport struct {
	Node, Role, Leader string
	Term               uint64
	Voters             []struct {
		Name, Why string
		Lag       uint64
	}
	Events []struct{ By, What, Reason string }
}

// Quorum returns the output of `muster cluster quorum`.
func (d *Node) Quorum() (q QuorumReport) {
	d.T.Helper()
	ParseJSON(d.T, d.CLI("cluster", "quorum", "-o", "json", "--api", d.API()), &q)
	return q
}
