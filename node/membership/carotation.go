package membership

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/feature"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// An operator starts a rotation of the cluster's CA, and the leader advances it step by step. Each step is committed to
// the replicated state before it takes effect, so a new leader resumes where the previous one stopped.

const (
	CAPath = "/muster/v1/authority"

	authorityTick = time.Second
	// recentlySeen is how long a rotation step waits for a member after the member was last seen. A new leader also
	// waits this long before it advances a rotation.
	recentlySeen = 10 * time.Second
)

// IssuingCA returns the CA that currently issues certificates.
func IssuingCA(s *registry.State) identity.CA {
	certificate, key := s.IssuingCA()
	return identity.CA{CACertificate: certificate, CAKey: key, Secured: s.Secured()}
}

// nextOf returns the CA that a rotation introduces.
func nextOf(r *registry.Rotation) identity.CA {
	return identity.CA{CACertificate: r.GetCaCertificate(), CAKey: r.GetCaKey()}
}

func (l *Leader) authorityRoutes() []feature.Route {
	show := func(*http.Request) (any, error) { return l.authority() }
	rotate := func(r *http.Request, o RotateRequest) (any, error) { return l.rotate(r.Context(), o) }
	retire := func(r *http.Request) (any, error) { return l.retireSoon(r.Context()) }
	return []feature.Route{
		{Pattern: "GET " + CAPath, Handle: feature.JSON(show), Forwarders: feature.AnyMember},
		{Pattern: "POST " + CAPath + "/rotate", Handle: feature.JSONBody(rotate)},
		{Pattern: "POST " + CAPath + "/retire", Handle: feature.JSON(retire)},
	}
}

func (l *Leader) authority() (CAView, error) {
	var view CAView
	var r *registry.Rotation
	l.terms.Read(func(s *registry.State) {
		r = s.Rotation()
		a := identity.CA{CACertificate: s.Cluster().GetCaCertificate()}
		view.Number, view.Fingerprint = a.Generation(), a.Fingerprint()
		if at := s.LastRotation().GetTime(); at != 0 {
			view.Since = time.Unix(0, at).UTC()
		}
	})
	if r == nil {
		return view, nil
	}
	v := &RotationView{
		Number: r.GetNumber(), Fingerprint: nextOf(r).Fingerprint(), Step: StepIntroduced, Began: time.Unix(0, r.GetBegan()).UTC(),
		Overlap: time.Duration(r.GetOverlap()).Seconds(), Behind: l.laggingMembers(r),
	}
	if r.Issued != nil {
		v.Step, v.Ends = StepIssuing, time.Unix(0, r.GetIssued()+r.GetOverlap()).UTC()
	}
	view.Rotation = v
	return view, nil
}

// laggingMembers returns the members that have not reported completing the rotation's current step.
func (l *Leader) laggingMembers(r *registry.Rotation) []PendingMember {
	out := []PendingMember{}
	for _, m := range l.peers.Members() {
		d, known := l.mesh.Directory().Node(identity.PeerID(m.Peer))
		has := d.Trusts
		if r.Issued != nil {
			has = d.Signer
		}
		if !known || has < r.GetNumber() {
			out = append(out, PendingMember{Name: m.Name, Peer: m.Peer, Alive: m.Alive, LastSeen: d.LastSeen})
		}
	}
	return out
}

// rotate starts a CA rotation.
func (l *Leader) rotate(ctx context.Context, o RotateRequest) (CAView, error) {
	overlap := DefaultOverlap
	if o.Overlap != nil {
		const longest = 365 * 24 * 3600
		if !(*o.Overlap >= 0 && *o.Overlap <= longest) {
			return CAView{}, fmt.Errorf("%w: overlap: %v seconds is not between 0 and one year", feature.ErrRefused, *o.Overlap)
		}
		overlap = time.Duration(*o.Overlap * float64(time.Second))
	}
	var now identity.CA
	l.terms.Read(func(s *registry.State) { now = IssuingCA(s) })
	next, handover, err := now.NewSuccessor()
	if err != nil {
		return CAView{}, err
	}
	op := &registry.BeginRotation{Rotation: &registry.Rotation{
		Number: new(next.Generation()), CaCertificate: next.CACertificate, CaKey: next.CAKey, Handover: handover,
		Began: new(time.Now().UnixNano()), Overlap: new(int64(overlap)),
	}}
	if err := l.terms.Current().Commit(ctx, &registry.Op{Op: &registry.Op_BeginRotation{BeginRotation: op}}); err != nil {
		return CAView{}, err
	}
	l.log.Info("CA rotation started", "next", next.Generation(), "fingerprint", next.Fingerprint(), "overlap", overlap)
	l.Announce(ctx)
	return l.authority()
}

// retireSoon shortens the period in which both CAs are trusted. The old CA is retired as soon as no live member depends
// on it.
func (l *Leader) retireSoon(ctx context.Context) (CAView, error) {
	var r *registry.Rotation
	l.terms.Read(func(s *registry.State) { r = s.Rotation() })
	if r == nil {
		return CAView{}, fmt.Errorf("%w: no CA rotation is in progress", feature.ErrRefused)
	}
	op := &registry.ShortenOverlap{Number: r.Number, Overlap: proto.Int64(0)}
	if err := l.terms.Current().Commit(ctx, &registry.Op{Op: &registry.Op_ShortenOverlap{ShortenOverlap: op}}); err != nil {
		return CAView{}, err
	}
	return l.authority()
}

// advanceRotation performs the rotation's next step if it is due. fresh means that this node has only just become the
// leader and does not know yet which members are alive.
func (l *Leader) advanceRotation(ctx context.Context, fresh bool) error {
	var r *registry.Rotation
	var recovery *registry.Recovery
	l.terms.Read(func(s *registry.State) { r, recovery = s.Rotation(), s.Recovery() })
	if r == nil || l.mustWaitForMembers(r) {
		return nil
	}
	var op *registry.Op
	var err error
	now := time.Now()
	switch {
	case r.Issued == nil:
		op, err = startIssuingOp(r, recovery, now)
	case fresh, now.UnixNano() < r.GetIssued()+r.GetOverlap():
		return nil
	default:
		op, err = retireAuthority(r, now)
	}
	if err != nil {
		return err
	}
	if err := l.terms.Current().Commit(ctx, op); err != nil {
		return err
	}
	l.log.Info("CA rotation advanced", "next", r.GetNumber(), "retired", r.Issued != nil)
	l.Announce(ctx)
	return nil
}

// mustWaitForMembers reports whether a lagging member is alive or was seen recently.
func (l *Leader) mustWaitForMembers(r *registry.Rotation) bool {
	for _, m := range l.laggingMembers(r) {
		if m.Alive || time.Since(m.LastSeen) < recentlySeen {
			return true
		}
	}
	return false
}

// startIssuingOp returns the operation that makes the new CA issue certificates. If the cluster has been through a
// disaster recovery, the new CA also signs the document that authorized that recovery.
func startIssuingOp(r *registry.Rotation, recovery *registry.Recovery, now time.Time) (*registry.Op, error) {
	op := &registry.IssueAnew{Number: r.Number, Time: new(now.UnixNano())}
	if recovery != nil {
		var err error
		if op.Mandate, err = nextOf(r).SignEpochProof(recovery.GetEpoch(), identity.PeerID(recovery.GetPeerId())); err != nil {
			return nil, err
		}
	}
	return &registry.Op{Op: &registry.Op_IssueAnew{IssueAnew: op}}, nil
}

func retireAuthority(r *registry.Rotation, now time.Time) (*registry.Op, error) {
	retirement, err := nextOf(r).Retire()
	if err != nil {
		return nil, err
	}
	return &registry.Op{Op: &registry.Op_RetireAuthority{RetireAuthority: &registry.RetireAuthority{
		Number: r.Number, Retirement: retirement, Time: new(now.UnixNano()),
	}}}, nil
}
