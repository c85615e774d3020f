package recovery

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/consensus"
	"muster/node/config"
	"muster/node/leader"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// A saved registry is enough to go on from when all machines are lost: the authority's key is in it, so a
// new machine can make itself a member, and where the members were, so that it finds those that live.

// Restored is what came of a registry that was saved.
type Restored struct {
	Epoch   uint64   `json:"epoch"`
	KeptOut []string `json:"kept_out"`         // members that were removed since, by name
	Tokens  bool     `json:"tokens"`           // those that were used up or revoked since have ended
	New     string   `json:"new,omitempty"`    // the name of this node, if it was no member before
	Silent  []string `json:"silent,omitempty"` // who may vote, and was asked by a new machine without any answer
}

// Restore is Recover with a registry that was saved. The node becomes a member of its cluster if it is in
// none. Whom it knows to have been removed since does not come back.
func Restore(ctx context.Context, cfg config.Config, saved *registry.State) (Restored, error) {
	out := Restored{KeptOut: []string{}}
	gone, err := removedMembers(cfg)
	if err != nil {
		return out, err
	}
	// What the node keeps of the registry itself may be damaged, or nothing.
	if k, err := consensus.Read(cfg.QuorumDir()); err == nil && k.State.Cluster().GetClusterId() == saved.Cluster().GetClusterId() {
		gone = append(gone, k.State.RemovedMembers(registry.MaxRemovedMembers)...)
		saved.EndTokens(k.State)
		out.Tokens = true
	}
	out.KeptOut = append(out.KeptOut, saved.KeepOut(gone)...)
	if !identity.HasMembership(cfg.IdentityDir()) {
		if err := identity.CheckName(cfg.Name); err != nil {
			return out, err
		}
		others, err := askAsVisitor(ctx, cfg, saved)
		if err == nil {
			err = others.lives()
		}
		if err != nil {
			return out, err
		}
		out.New, out.Silent = cfg.Name, slices.Concat(others.Silent, others.Unplaced)
		out.Epoch, err = restoreAnew(cfg, saved, others.nextEpoch())
		return out, err
	}
	if err := readmit(cfg, saved); err != nil {
		return out, err
	}
	others, err := askOthers(ctx, cfg.IdentityDir(), saved, nil) // it may have been away during another restore
	if err != nil {
		return out, err
	}
	out.Epoch, err = recoverWith(cfg, saved, others.nextEpoch())
	return out, err
}

// nextEpoch is the least that a restored registry begins.
func (o Others) nextEpoch() uint64 { return max(o.Epoch+1, clockEpoch(time.Now())) }

// clockEpoch is an epoch after those of the hours before. A registry was saved before recoveries of which
// neither it nor a new machine knows, and members that have heard of them heed nothing earlier. Raft's terms
// grow with epochs (consensus.Recover), and a new node takes terms up to those of the year 2095.
func clockEpoch(now time.Time) uint64 {
	const eachHour = 16 // in which two operators may do so
	return uint64(max(0, now.Unix())/3600)*eachHour + rand.Uint64N(eachHour)
}

// readmit has the member in cfg.Dir in the registry, if it joined after that was saved, and lets it vote: the
// authority's key is at hand.
func readmit(cfg config.Config, saved *registry.State) error {
	id, err := identity.Load(cfg.IdentityDir())
	if err != nil || id.Cluster != saved.Cluster().GetClusterId() || saved.MemberRemoved(string(id.Peer)) {
		return err // what it is then, recoverWith says
	}
	m, c := saved.Member(string(id.Peer)), id.Certificate()
	counts := registry.MayVote(c.Role) && time.Now().Before(c.NotAfter)
	if m != nil && registry.MayVote(m.GetRole()) && counts {
		return nil
	}
	authority, err := believed(cfg, saved)
	if err != nil {
		return err
	}
	if !counts {
		certificate, err := authority.Certify(id.Peer, c.Name, registry.RoleAny)
		if err == nil {
			err = id.Renew(certificate)
		}
		if err != nil {
			return err
		}
	}
	return saved.Apply(voter(id.Peer, c.Name))
}

// voter is the admission of a node that may vote.
func voter(p identity.PeerID, name string) *registry.Op {
	op := leader.AdmitMember(p, name, nil)
	op.GetAdmitMember().Role = proto.String(registry.RoleAny)
	return op
}

// restoreAnew makes a node that is in no cluster a member of the saved one, and its only voter. Its
// membership is stored last, so that it can be done again after a crash.
func restoreAnew(cfg config.Config, saved *registry.State, least uint64) (uint64, error) {
	p, err := identity.Prepare(cfg.IdentityDir())
	if err != nil {
		return 0, err
	}
	m, err := membershipBy(saved, p, cfg.Name)
	if err != nil {
		return 0, err
	}
	if err := saved.Apply(voter(p, cfg.Name)); err != nil {
		return 0, err
	}
	epoch, err := beginEpoch(cfg, p, leader.AuthorityOf(saved), saved, least)
	if err != nil {
		return 0, err
	}
	if err := directory.SavePeers(cfg.IdentityDir(), addressesOf(saved)); err != nil {
		return 0, err
	}
	return epoch, identity.Install(cfg.IdentityDir(), m)
}

// membershipBy has the authority of a saved registry make a peer a member.
func membershipBy(saved *registry.State, p identity.PeerID, name string) (identity.Membership, error) {
	authority, change := leader.AuthorityOf(saved), saved.Succession()
	certificate, err := authority.Certify(p, name, registry.RoleAny)
	m := identity.Membership{
		CACertificate: authority.CACertificate, Certificate: certificate, Secret: identity.NewSecret(), // of no token
		Handover: change.GetHandover(), Retirement: change.GetRetirement(),
	}
	if r := saved.Rotation(); r != nil { // both are believed
		m.Handover = r.GetHandover()
		for _, other := range [][]byte{saved.Cluster().GetCaCertificate(), r.GetCaCertificate()} {
			if !bytes.Equal(other, m.CACertificate) {
				m.Authorities = append(m.Authorities, other)
			}
		}
	}
	return m, err
}

// askAsVisitor asks the members of a saved registry, as one that nobody will hear of again.
func askAsVisitor(ctx context.Context, cfg config.Config, saved *registry.State) (Others, error) {
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return Others{}, err
	}
	dir, err := os.MkdirTemp(cfg.Dir, "visit-")
	if err != nil {
		return Others{}, err
	}
	defer os.RemoveAll(dir)
	p, err := identity.Prepare(dir)
	if err != nil {
		return Others{}, err
	}
	m, err := membershipBy(saved, p, cfg.Name)
	if err == nil {
		err = identity.Install(dir, m)
	}
	if err != nil {
		return Others{}, fmt.Errorf("the authority of the saved registry: %w", err)
	}
	var voters []string // or may be: a snapshot does not tell
	for _, m := range saved.Members() {
		if registry.MayVote(m.GetRole()) {
			voters = append(voters, m.GetPeerId())
		}
	}
	return askOthers(ctx, dir, saved, voters)
}

// lives says that the cluster still has a leader, which a new machine is to join, or somebody who knows what was
// decided since a registry was saved.
func (o Others) lives() error {
	switch {
	case o.Leader != "":
		return fmt.Errorf("%w: make this machine a member with `muster join`; to go back to what was saved, restore it on a member", o.led())
	case len(o.Keeping) > 0:
		return fmt.Errorf("%w: %s answers, and keeps a later registry than the saved one: go on with that, by `muster recover` there; to give it up, stop that daemon first",
			ErrLives, strings.Join(o.Keeping, ", "))
	}
	return nil
}
