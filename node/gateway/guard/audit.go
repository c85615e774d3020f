package guard

import (
	"net/http"

	"google.golang.org/protobuf/proto"

	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// auditCall records that a member has used a user's credentials. The member records the result, but may omit that.
func (g *Guard) auditCall(peer, authorization string, m *protocol.GatewayToMaster) {
	var call proto.Message
	switch {
	case m.GetOperate().GetKill() != nil:
		call = m.GetOperate().GetKill()
	case m.GetOperate() != nil:
		call = m.GetOperate().GetCall()
	case m.GetSubscribe() != nil && !m.GetSubscribe().GetResume():
		call = m.GetSubscribe().GetCall()
	case m.GetCall() != nil:
		call = m.GetCall().GetCall()
	default:
		return
	}
	r, changes := audit.NewCallRecord(call)
	if !changes {
		return
	}
	g.Read(func(s *registry.State) { r.Target = "via=" + s.MemberName(peer) + " " + r.Target })
	r.User, r.Token, r.Node = m.GetVerifiedPrincipal(), users.TokenID(apiToken(authorization)), g.Node
	r.Action, r.Status = "FORWARD "+r.Action, http.StatusAccepted
	g.Audit(r)
}
