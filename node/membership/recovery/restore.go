package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/node/config"
	"muster/node/membership"
	"muster/node/migrate"
	"muster/node/secrets"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// A snapshot is enough to restore a cluster after all machines have been lost. It contains the CA key, with which a new
// machine can issue its own membership certificate. It also contains the members' addresses, which are used to find any
// surviving members.

// RestoreResult is the result of restoring a snapshot.
type RestoreResult struct {
	Epoch        uint64   `json:"epoch"`
	Excluded     []string `json:"kept_out"`          // names of the members removed since the snapshot
	Tokens       bool     `json:"tokens"`            // join tokens used up or revoked since the snapshot stay invalid
	New          string   `json:"new,omitempty"`     // this node's name, if it was not a member before
	Unresponsive []string `json:"silent,omitempty"`  // names of voter-eligible members that did not respond
	Secrets      bool     `json:"secrets,omitempty"` // the snapshot holds secrets or configs, whose key may have to be imported

	Secured      bool `json:"secured"`
	SecuredAgain bool `json:"secured_again,omitempty"` // the snapshot is from before the cluster was secured
}

var errLaterSnapshot = errors.New("the snapshot has data of a later release: install that release, and restore it then")

// Restore is like Recover, but uses a snapshot. A node that is not in a cluster becomes a member of the snapshot's
// cluster. Members that the node knows to have been removed since the snapshot stay removed.
func Restore(ctx context.Context, cfg config.Config, saved *registry.State) (RestoreResult, error) {
	out := RestoreResult{Excluded: []string{}, Secrets: secrets.InUse(saved), Secured: saved.Secured()}
	if saved.NewestAppliedKind() > registry.NewestKind() {
		return out, errLaterSnapshot
	}
	gone, err := removedMembers(cfg)
	if err != nil {
		return out, err
	}
	// The node's own copy of the replicated state may be damaged or missing.
	k, err := consensus.ReadIncomplete(cfg.QuorumDir())
	if err == nil && k.State.Cluster().GetClusterId() == saved.Cluster().GetClusterId() {
		gone = append(gone, k.State.RemovedMembers(registry.MaxRemovedMembers)...)
		saved.ReconcileTokens(k.State)
		saved.ReconcileAssignments(k.State)
		out.Tokens, out.Secured = true, out.Secured || k.State.Secured()
	}
	out.Excluded = append(out.Excluded, saved.MarkRemoved(gone)...)
	if !identity.HasMembership(cfg.IdentityDir()) {
		if err := identity.CheckName(cfg.Name); err != nil {
			return out, err
		}
		others, err := queryAsVisitor(ctx, cfg, saved)
		if err == nil {
			err = others.checkClusterLost()
		}
		if err == nil {
			err = out.keepSecured(cfg, saved, others)
		}
		if err != nil {
			return out, err
		}
		out.New, out.Unresponsive = cfg.Name, slices.Concat(others.Unresponsive, others.Unplaced)
		out.Epoch, err = restoreOnNewNode(cfg, saved, others.nextEpoch())
		return out, err
	}
	if err := readmit(cfg, saved); err != nil {
		return out, err
	}
	// Query the other members, because another node may already have restored the cluster.
	others, err := queryOthers(ctx, cfg.IdentityDir(), saved, nil)
	if err == nil {
		err = out.keepSecured(cfg, saved, others)
	}
	if err != nil {
		return out, err
	}
	out.Epoch, err = recoverWith(cfg, saved, others.nextEpoch())
	return out, err
}

func (r *RestoreResult) keepSecured(cfg config.Config, saved *registry.State, others PeerSurvey) (err error) {
	r.SecuredAgain, err = keepSecured(cfg, saved, r.Secured || others.secured)
	r.Secured = saved.Secured()
	return err
}

// nextEpoch returns the minimum epoch for a restored snapshot.
func (o PeerSurvey) nextEpoch() uint64 { return max(o.Epoch+1, clockEpoch(time.Now())) }

// clockEpoch derives an epoch number from the current time, so that a restore in a later hour gets a higher epoch.
//
// The snapshot's own epoch is not a safe starting point, because the cluster may have been recovered since the snapshot
// was taken. Surviving members would ignore an epoch below the latest that they know.
//
// Raft terms grow with the epoch (see consensus.Recover). New nodes accept the terms that result from times up to the
// year 2095.
func clockEpoch(now time.Time) uint64 {
	const eachHour = 16 // epochs per hour; one is chosen at random, in case two operators restore in the same hour
	return uint64(max(0, now.Unix())/3600)*eachHour + rand.Uint64N(eachHour)
}

// readmit adds the local member to the snapshot's state if it joined after the snapshot was taken. It also makes the
// member eligible to vote. This grants nothing new, because the snapshot already contains the CA key.
func readmit(cfg config.Config, saved *registry.State) error {
	id, err := identity.Load(cfg.IdentityDir())
	if err != nil || id.Cluster != saved.Cluster().GetClusterId() || saved.MemberRemoved(string(id.Peer)) {
		return err // recoverWith reports a different cluster ID or a removed member
	}
	m, c := saved.Member(string(id.Peer)), id.Certificate()
	counts := registry.MayVote(c.Role) && time.Now().Before(c.NotAfter)
	if m != nil && registry.MayVote(m.GetRole()) && counts {
		return nil
	}
	authority, err := trustedAuthority(cfg, saved)
	if err != nil {
		return err
	}
	if !counts {
		certificate, err := authority.IssueCertificate(id.Peer, c.Name, registry.RoleAny)
		if err == nil {
			err = id.Renew(certificate)
		}
		if err != nil {
			return err
		}
	}
	return saved.Apply(voter(id.Peer, c.Name))
}

// voter returns the operation that admits a node with the right to vote.
func voter(p identity.PeerID, name string) *registry.Op {
	op := membership.AdmitMember(p, name, nil)
	op.GetAdmitMember().Role = proto.String(registry.RoleAny)
	return op
}

// restoreOnNewNode restores a snapshot on a node that does not belong to any cluster, and makes that node the only
// voter. The membership is stored last, so that the restore can be repeated after a crash.
func restoreOnNewNode(cfg config.Config, saved *registry.State, least uint64) (uint64, error) {
	p, err := identity.Prepare(cfg.IdentityDir())
	if err != nil {
		return 0, err
	}
	m, err := issueMembership(saved, p, cfg.Name)
	if err != nil {
		return 0, err
	}
	if err := saved.Apply(voter(p, cfg.Name)); err != nil {
		return 0, err
	}
	epoch, err := beginEpoch(cfg, p, membership.IssuingCA(saved), saved, least)
	if err != nil {
		return 0, err
	}
	if err := directory.SavePeers(cfg.IdentityDir(), addressesOf(saved)); err != nil {
		return 0, err
	}
	if err := migrate.MarkNewMember(cfg); err != nil {
		return 0, err
	}
	return epoch, identity.Install(cfg.IdentityDir(), m)
}

// issueMembership issues a membership to a peer, using the CA in a snapshot.
func issueMembership(saved *registry.State, p identity.PeerID, name string) (identity.Membership, error) {
	authority, change := membership.IssuingCA(saved), saved.LastRotation()
	certificate, err := authority.IssueCertificate(p, name, registry.RoleAny)
	m := identity.Membership{
		CACertificate: authority.CACertificate, Certificate: certificate,
		Handover: change.GetHandover(), Retirement: change.GetRetirement(),
	}
	if r := saved.Rotation(); r != nil { // both CAs are trusted during a rotation
		m.Handover = r.GetHandover()
		for _, other := range [][]byte{saved.Cluster().GetCaCertificate(), r.GetCaCertificate()} {
			if !bytes.Equal(other, m.CACertificate) {
				m.Authorities = append(m.Authorities, other)
			}
		}
	}
	return m, err
}

// queryAsVisitor queries the members in a snapshot, using a temporary identity.
func queryAsVisitor(ctx context.Context, cfg config.Config, saved *registry.State) (PeerSurvey, error) {
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return PeerSurvey{}, err
	}
	dir, err := os.MkdirTemp(cfg.Dir, "visit-")
	if err != nil {
		return PeerSurvey{}, err
	}
	defer os.RemoveAll(dir)
	p, err := identity.Prepare(dir)
	if err != nil {
		return PeerSurvey{}, err
	}
	m, err := issueMembership(saved, p, cfg.Name)
	if err == nil {
		err = identity.Install(dir, m)
	}
	if err != nil {
		return PeerSurvey{}, fmt.Errorf("load the CA from the snapshot: %w", err)
	}
	var voters []string // treat all voter-eligible members as voters, because a snapshot does not list the voters
	for _, m := range saved.Members() {
		if registry.MayVote(m.GetRole()) {
			voters = append(voters, m.GetPeerId())
		}
	}
	return queryOthers(ctx, dir, saved, voters)
}

// checkClusterLost returns ErrClusterAlive if restoring the snapshot is unnecessary. This is the case if the cluster
// still has a leader, or if a member has a newer copy of the replicated state than the snapshot.
func (o PeerSurvey) checkClusterLost() error {
	switch {
	case o.Leader != "":
		return fmt.Errorf("%w: add this machine with `muster join`; to roll back to the snapshot, restore it on an existing member", o.leaderError())
	case len(o.Keeping) > 0:
		return fmt.Errorf("%w: %s is responding and has newer state than the snapshot: run `muster cluster recover` there to keep that state, or stop that daemon first to discard it",
			ErrClusterAlive, strings.Join(o.Keeping, ", "))
	}
	return nil
}
