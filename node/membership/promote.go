package membership

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/identity"
)

const promotionStore = "promotions"

// promotion records that an admin has promoted a member. It keeps the member's previous certificate from being mistaken
// for a demotion that a recovery has lost. The key is the peer ID.
type promotion struct {
	Epoch uint64 `json:"epoch"` // the recovery epoch of the promotion
}

// promotionRoute is not available through a worker, which could otherwise replace the name in an admin's request.
func (l *Leader) promotionRoute() feature.Route {
	return feature.Route{
		Pattern: "POST " + MembersPath + "/{peer}/promote", Handle: feature.JSON(l.servePromote),
		Receive: l.rejectAnonymous, DryRun: true, Timeout: 3 * peers.RequestTimeout,
	}
}

// servePromote gives a member the right to vote. It can be repeated after any step.
func (l *Leader) servePromote(r *http.Request) (any, error) {
	m, err := apitypes.ResolveNode(l.peers.Members(), l.verifiedIdentifiers, r.PathValue("peer"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	feature.ReportChanged(r.Context(), m.Name)
	result := apitypes.Promotion{Peer: m.Peer, Name: m.Name, Role: registry.VotingRole(m.Role), Pool: m.Pool}
	node, known := l.mesh.Directory().Node(identity.PeerID(m.Peer))
	if known && registry.MayVote(m.Role) && registry.MayVote(node.Labels[peers.RoleLabel]) {
		return l.describeComplete(r.Context(), result), nil
	}

	if err := checkPromotable(m, node.Labels); err != nil {
		return nil, err
	}
	if err := l.sendPromotion(r.Context(), m, promotionOrder{CheckOnly: true}); err != nil {
		return nil, err
	}
	if feature.IsDryRun(r) {
		return result, nil
	}

	if !registry.MayVote(m.Role) {
		if err := l.commitPromotion(r.Context(), m.Peer, result.Role); err != nil {
			return nil, fmt.Errorf("promote %s: %w", m.Name, err)
		}
		l.log.Info("member promoted", "peer", m.Peer, "name", m.Name, "role", result.Role)
	}
	if err := l.sendPromotion(r.Context(), m, promotionOrder{}); err != nil {
		return nil, fmt.Errorf("%s now has the role %s, but does not use it yet: %w", m.Name, result.Role, err)
	}
	return result, nil
}

// checkPromotable returns an error if the leader knows why a member cannot be promoted now.
func checkPromotable(m peers.MemberInfo, labels map[string]string) error {
	switch {
	case m.Temporary:
		return fmt.Errorf("%w: %s is a temporary node, and those never vote: promote another node",
			feature.ErrRefused, m.Name)
	case !m.Alive && registry.MayVote(m.Role): // it may be restarting, so clients should retry
		return feature.Errorf(http.StatusBadGateway, "%s is not responding: start it, and repeat the command", m.Name)
	case !m.Alive:
		return fmt.Errorf("%w: %s is not responding: start it, and repeat the command", feature.ErrRefused, m.Name)
	case labels[peers.LeavingLabel] != "":
		return fmt.Errorf("%w: %s is leaving the cluster: promote another node", feature.ErrRefused, m.Name)
	case labels[peers.SuspendedLabel] != "":
		return fmt.Errorf("%w: %s cannot open its state: repair it first, as `muster status` advises",
			feature.ErrRefused, m.Name)
	}
	return nil
}

// sendPromotion sends an order to a member's PromotionReceiver.
func (l *Leader) sendPromotion(ctx context.Context, m peers.MemberInfo, order promotionOrder) error {
	request := feature.Request{Method: http.MethodPost, Path: promotionPath, Peer: m.Peer}
	response, err := feature.Call[promotionResponse](ctx, l.client, request, order)
	if err != nil {
		return feature.Errorf(http.StatusBadGateway, "the request to %s failed: %.500s; repeat the command",
			m.Name, err.Error())
	}
	if response.Refusal != "" {
		return fmt.Errorf("%w: %s: %.500s", feature.ErrRefused, m.Name, response.Refusal)
	}
	return nil
}

// commitPromotion stores the record before the role, so that repeatLostDemotions never sees only the role.
func (l *Leader) commitPromotion(ctx context.Context, peer, role string) error {
	err := l.promotions.Update(ctx, func(tx *feature.Tx[promotion]) error {
		for other := range tx.Encoded() {
			if l.LookupMember(other) == nil {
				tx.Delete(other)
			}
		}
		var epoch uint64
		l.terms.Read(func(s *registry.State) { epoch = s.Recovery().GetEpoch() })
		tx.Put(peer, promotion{Epoch: epoch})
		return nil
	})
	if err != nil {
		return err
	}
	return l.commitRole(ctx, peer, role)
}

// describeComplete adds the state of a node that may vote to p.
func (l *Leader) describeComplete(ctx context.Context, p apitypes.Promotion) apitypes.Promotion {
	status, candidates := l.quorum.Status(), l.peers.VoterCandidates(p.Peer)
	p.Complete = true
	p.Quorum, p.Reason = explainQuorumRole(p.Peer, status, candidates)
	p.Changing = isQuorumChanging(status, candidates)
	nodes := l.peers.Nodes(ctx).Nodes
	i := slices.IndexFunc(nodes, func(n peers.NodeView) bool { return string(n.Peer) == p.Peer })
	if i >= 0 && nodes[i].Alive {
		p.APIs = nodes[i].APIs
	}
	return p
}
