package problemsource

import (
	"time"

	"muster/node/monitoring/problemclient"
	"muster/node/network/diagnose"
	"muster/node/problems"
	"muster/p2p/directory"
	"muster/p2p/host"
)

func (d Daemon) buildReport(refresh bool) problems.Report {
	volumes, firewallAge := d.Agent.VolumeProblems, time.Minute
	if refresh {
		volumes, firewallAge = d.Agent.CheckVolumes, 0
	}
	r := problems.Report{
		MembershipExpires: d.Mesh.Certificate().NotAfter, Unlinked: d.listUnlinked(),
		Network: problemclient.SummarizeNetwork(d.Network(diagnose.NoPeers, firewallAge)),
	}
	for _, v := range volumes() {
		r.Volumes = append(r.Volumes, problems.VolumeFault{Directory: v.Dir, Problem: v.Description, Advice: v.Advice})
	}
	for _, c := range d.Mesh.Clones() {
		r.Clones = append(r.Clones, problems.Clone{Peer: string(c.Peer), ID: c.ID, Address: c.Address})
	}
	agent := d.Agent.State()
	if r.UnreadableContainers = agent.UnreadableContainers; !agent.Link.Registered {
		r.AgentRejected = agent.Link.RejectReason
		r.LeaderBehind = d.LeaderBehind()
	}
	r.DiskFailure, r.LowDiskSpace = d.Agent.DiskFailure(), d.Agent.LowDiskSpace()
	r.DiskCulprit = d.Agent.DiskCulprit()
	r.DiskShortages = d.DiskShortages()
	d.Deadlines(&r)
	r.Time = time.Now()
	return r
}

// listUnlinked returns the voters and the publicly reachable peers to which a direct connection has failed.
func (d Daemon) listUnlinked() (peers []string) {
	const limit = 20
	members := d.Mesh.Directory()
	for _, n := range members.Nodes() {
		expected := n.Reach == directory.ReachDirect || members.IsVoter(n.Peer)
		if expected && len(peers) < limit && (!n.Alive || d.Mesh.ConnectionType(n.Peer) == host.ViaRelay) {
			peers = append(peers, string(n.Peer))
		}
	}
	return peers
}
