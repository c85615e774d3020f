package recovery

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"muster/consensus"
	"muster/node/config"
	"muster/node/frameworks/recovery"
	"muster/node/membership"
	"muster/node/migrate"
	"muster/node/rewind"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// StoredState summarizes a stopped node's copy of the replicated state.
type StoredState struct {
	Cluster  string   `json:"cluster"`
	Node     string   `json:"node"`
	Epoch    uint64   `json:"epoch"`
	Term     uint64   `json:"term"`  // term of the last log entry
	Index    uint64   `json:"index"` // index of the last log entry
	Voters   []string `json:"voters"`
	Standbys []string `json:"standbys"`
	Agents   int      `json:"agents"`

	state  *registry.State
	voters []string // peer IDs
}

// ReadStoredState reads the Raft state of the stopped node in cfg.Dir. It returns consensus.ErrNoLog if the node is
// neither a voter nor a standby.
func ReadStoredState(cfg config.Config) (*StoredState, error) {
	id, err := identity.LoadCertificate(cfg.IdentityDir())
	if err != nil {
		return nil, err
	}
	k, err := consensus.Read(cfg.QuorumDir())
	if err != nil {
		return nil, err
	}
	out := &StoredState{
		Cluster: k.State.Cluster().GetName(), Node: id.Name, Epoch: k.State.Recovery().GetEpoch(), Term: k.Term, Index: k.Index,
		Agents: len(k.State.Agents()), state: k.State, voters: k.Voters,
	}
	for _, v := range k.Voters {
		out.Voters = append(out.Voters, k.State.MemberName(v))
	}
	for _, s := range k.Standbys {
		out.Standbys = append(out.Standbys, k.State.MemberName(s))
	}
	return out, nil
}

// Recover recovers a cluster from the replicated state of the stopped node in cfg.Dir. It starts and returns a new
// epoch, in which this node is the only voter. Voters of earlier epochs are ignored from then on.
func Recover(cfg config.Config, k *StoredState) (uint64, error) {
	removed, err := removedMembers(cfg) // the node may know of a removal that is not in its log yet
	if err != nil {
		return 0, err
	}
	k.state.MarkRemoved(removed)
	if _, err := keepSecured(cfg, k.state, false); err != nil {
		return 0, err
	}
	return recoverWith(cfg, k.state, 0)
}

// keepSecured secures a state from before the cluster was secured, if known is set or this node has recorded that it
// was. It reports whether it has changed the state.
func keepSecured(cfg config.Config, state *registry.State, known bool) (bool, error) {
	if state.Secured() || !known && !users.IsMarkedSecured(cfg.UsersFile()) {
		return false, nil
	}
	for _, op := range membership.SecureOps(state) {
		if err := state.Apply(op); err != nil {
			return false, fmt.Errorf("keep the cluster secured: %w", err)
		}
	}
	return true, nil
}

// removedMembers returns the removed members that the stopped node in cfg.Dir has learned of.
func removedMembers(cfg config.Config) ([]string, error) {
	removed, err := directory.LoadRemoved(cfg.IdentityDir())
	if err != nil {
		return nil, fmt.Errorf("removed members: %w", err)
	}
	out := make([]string, len(removed))
	for i, p := range removed {
		out[i] = string(p)
	}
	return out, nil
}

// epochsApart is the upper bound of the random amount by which a recovery increases the epoch.
//
// Two operators might recover different nodes, for example on both sides of a partition. With a fixed increment, both
// sides would have the same epoch and neither would yield. With a random increment, all nodes join the side with the
// higher epoch when the partition heals.
const epochsApart = 1000

// recoverWith starts a new epoch from the given replicated state. The member in cfg.Dir becomes the only voter.
func recoverWith(cfg config.Config, state *registry.State, least uint64) (uint64, error) {
	id, err := identity.LoadCertificate(cfg.IdentityDir())
	if err != nil {
		return 0, err
	}
	cluster := state.Cluster()
	switch {
	case id.Cluster != cluster.GetClusterId():
		return 0, fmt.Errorf("the replicated state belongs to cluster %s, but this node is a member of %s", cluster.GetClusterId(), id.Cluster)
	case state.Member(string(id.Peer)) == nil:
		return 0, fmt.Errorf("the replicated state does not list this node (%s) as a member", id.Peer)
	}
	authority, err := trustedAuthority(cfg, state)
	if err != nil {
		return 0, err
	}
	return beginEpoch(cfg, id.Peer, authority, state, least)
}

// beginEpoch starts a new epoch on the stopped node in cfg.Dir, whose ID is peer. The new epoch is higher than any
// epoch in the node's files or the replicated state. The parameter `least` is an additional lower bound.
func beginEpoch(cfg config.Config, peer identity.PeerID, authority identity.CA, state *registry.State, least uint64) (uint64, error) {
	known, err := identity.Epoch(cfg.IdentityDir())
	if err != nil {
		return 0, err
	}
	// The operations need no commit of their own, because the whole state is stored below.
	if err := migrate.State(state, func(*registry.Op) error { return nil }, slog.New(slog.DiscardHandler)); err != nil {
		return 0, err
	}
	finding, rewound, err := rewind.FindingIn(state)
	if err != nil {
		return 0, err
	}
	var notices []recovery.HeldOperation
	if rewound {
		notices = append(notices, recovery.HeldOperation{Kind: recovery.Rewind, Target: finding.Node})
	}
	epoch := max(max(known, state.Recovery().GetEpoch(), finding.Epoch)+1+rand.Uint64N(epochsApart), least)
	mandate, err := authority.SignEpochProof(epoch, peer)
	if err != nil {
		return 0, err
	}
	if err := state.Apply(&registry.Op{Op: &registry.Op_Recovery{Recovery: &registry.Recovery{
		Epoch: &epoch, Mandate: mandate, PeerId: new(string(peer)), Time: new(time.Now().UnixNano()),
	}}}); err != nil {
		return 0, err
	}
	if err := holdOperations(state, time.Now(), notices...); err != nil {
		return 0, fmt.Errorf("hold the stored operations: %w", err)
	}
	if err := consensus.Recover(consensus.Config{Node: string(peer), Dir: cfg.QuorumDir()}, state); err != nil {
		return 0, err
	}
	return epoch, identity.SetEpoch(cfg.IdentityDir(), epoch)
}

// trustedAuthority returns the issuing CA from the replicated state. It fails if this node does not trust that CA,
// because other members would then reject it too. This happens with a snapshot that predates a CA rotation.
func trustedAuthority(cfg config.Config, state *registry.State) (identity.CA, error) {
	authority := membership.IssuingCA(state)
	for _, handover := range [][]byte{state.LastRotation().GetHandover(), state.Rotation().GetHandover()} {
		if len(handover) == 0 {
			continue
		}
		// Skip a CA handover document that cannot be applied. It may be outdated and signed by a retired CA.
		if err := identity.ApplyHandover(cfg.IdentityDir(), handover); err != nil {
			continue
		}
	}
	ok, err := identity.TrustsCA(cfg.IdentityDir(), authority)
	if err != nil {
		return authority, err
	}
	if !ok {
		return authority, fmt.Errorf("the replicated state uses CA %d of the cluster (%s), which this node does not trust: was it saved before a CA rotation?",
			authority.Generation(), authority.Fingerprint())
	}
	return authority, nil
}
