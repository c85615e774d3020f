package workload

import (
	"fmt"
	"net/netip"
	"path/filepath"

	"muster/isolate"
)

// agentSocketDir is the directory in an executor's container that holds the agent's socket.
const agentSocketDir = "/mnt/mesos/agent"

// needsAgentSocket reports whether e is a custom executor in a container network.
func (e *Executor) needsAgentSocket() bool {
	return !e.AgentManaged() && isolate.NeedsNetworkNamespace(e.Info().GetContainer())
}

// addAgentSocket makes the agent's socket available to an executor that needs it. It mounts the socket's directory,
// because a restarted daemon replaces the socket itself.
func (w *Workload) addAgentSocket(e *Executor, s *isolate.Spec) {
	if w.Host.Socket == "" || !e.needsAgentSocket() {
		return
	}
	dir, name := filepath.Dir(w.Host.Socket), filepath.Base(w.Host.Socket)
	s.Volumes = append(s.Volumes, isolate.Volume{Source: dir, Target: agentSocketDir, ReadOnly: true})
	s.Env = append(s.Env, "MUSTER_AGENT_SOCKET="+filepath.Join(agentSocketDir, name))
}

// UnreachableAgentHint returns a suffix for the status message of an executor that never subscribed. It is empty unless
// the executor cannot reach the agent over TCP.
func (w *Workload) UnreachableAgentHint(e *Executor) string {
	endpoint, err := netip.ParseAddrPort(w.Host.Endpoint)
	if err != nil || !endpoint.Addr().IsLoopback() || !e.needsAgentSocket() {
		return ""
	}
	return fmt.Sprintf(". An executor in a container network cannot reach this agent's API at %s: "+
		"connect to the unix socket in MUSTER_AGENT_SOCKET, or set agent_api to another address", endpoint)
}
