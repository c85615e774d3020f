package fleet

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
)

const (
	nomadAPI    = "http://127.0.0.1:4646"
	nomadCgroup = "nomad*" // matches "nomad" on cgroup v1 and "nomad.slice" on v2
)

// NomadOffline is Nomad configuration that stops an agent from contacting anything but its own cluster: the update
// server, cloud metadata services, Consul, Vault and Docker.
const NomadOffline = `
disable_update_check = true
consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
client {
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "exec,raw_exec"
  }
}
`

// nomadNode is the configuration of every node. Its parameters are the node's name, directory and address, whether it
// is a server, and the addresses of the servers.
const nomadNode = `
name      = %[1]q
data_dir  = "%[2]s/data"
bind_addr = %[3]q
addresses {
  http = "127.0.0.1"
}
advertise {
  http = %[3]q
}
client {
  enabled           = true
  network_interface = "` + device + `"
  servers           = [%[5]s]
}
server {
  enabled          = %[4]t
  bootstrap_expect = 3
  server_join {
    retry_join     = [%[5]s]
    retry_interval = "1s"
  }
}
`

// nomad runs a Nomad cluster without TLS. Every node is a Nomad client, and the first three are also servers.
type nomad struct {
	scenario     *scenario
	restartIndex uint64 // Raft index of the last change to a node before the restart
}

func (m *nomad) command(n *node) *exec.Cmd {
	cmd := exec.Command(m.scenario.Binary, append([]string{"agent", "-config", n.dir}, m.scenario.Args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // variables such as CONSUL_HTTP_ADDR would override the files
	return cmd
}

func (m *nomad) join(context.Context, *Result) error {
	nodes := m.scenario.nodes
	servers := fmt.Sprintf("%q, %q, %q", nodes[0].ip, nodes[1].ip, nodes[2].ip)
	for i, n := range nodes {
		if err := os.Mkdir(n.dir, 0o755); err != nil {
			return err
		}
		for name, text := range map[string]string{
			"offline.hcl": NomadOffline,
			"node.hcl":    fmt.Sprintf(nomadNode, n.name, n.dir, n.ip, i < voters, servers),
		} {
			if err := os.WriteFile(n.dir+"/"+name, []byte(text), 0o644); err != nil {
				return err
			}
		}
	}
	return m.scenario.startAll()
}

// nomadClient is an element of /v1/nodes.
type nomadClient struct {
	Status      string
	ModifyIndex uint64
}

func (m *nomad) clients(ctx context.Context) (clients []nomadClient, err error) {
	err = m.scenario.nodes[0].get(ctx, nomadAPI+"/v1/nodes", &clients)
	return clients, err
}

// beforeRestart records the current Raft index. After a restart, Nomad's servers list every client as ready, even
// before it has reconnected. A client therefore counts as reconnected only when its record has changed since this
// index.
func (m *nomad) beforeRestart(ctx context.Context) error {
	clients, err := m.clients(ctx)
	for _, c := range clients {
		m.restartIndex = max(m.restartIndex, c.ModifyIndex)
	}
	return err
}

func (m *nomad) status(ctx context.Context) (status, error) {
	st := status{voters: m.scenario.nodes[:voters]}
	var address string
	if err := st.voters[0].get(ctx, nomadAPI+"/v1/status/leader", &address); err != nil {
		return status{}, err
	}
	i := slices.IndexFunc(st.voters, func(n *node) bool { return address == n.ip+":4647" })
	if i < 0 {
		return status{}, fmt.Errorf("unexpected leader address %q", address)
	}
	st.leader = st.voters[i]
	clients, err := m.clients(ctx)
	for _, c := range clients {
		if c.Status == "ready" && c.ModifyIndex > m.restartIndex {
			st.agents++
		}
	}
	return st, err
}
