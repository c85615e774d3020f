package peers

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/node/api/access"
	"muster/node/feature"
	"muster/node/users/auth"
	"muster/offers/acl"
)

// principalHeader carries the client's authenticated principal in the protocol feature.Services.
const principalHeader = "Muster-Principal"

// ErrNotMember means that a peer has a certificate, but has been removed since it was issued.
var ErrNotMember = errors.New("it is no longer a member of the cluster")

func servesMembers(rt *feature.Route) bool {
	return rt.At != feature.OnReceiver || rt.Audience == feature.Members
}

// MemberHandler returns the handler for the requests that other members send over a protocol. The RemoteAddr of a
// request must be the authenticated ID of the peer.
func (f *Forwarder) MemberHandler(protocol feature.Protocol) *feature.Mux {
	mux := feature.NewMux()
	for _, rt := range f.routes() {
		if rt.Protocol != protocol || !servesMembers(&rt) {
			continue
		}
		mux.Add(withHandler(rt, f.serveMember(&rt)))
		if rt.At == feature.OnAllNodes {
			all := f.cluster.gatherRoute(&rt)
			mux.Add(withHandler(all, f.serveMember(&all)))
		}
	}
	return mux
}

func (f *Forwarder) serveMember(rt *feature.Route) feature.Handler {
	return reportOutcome(rt, func(w http.ResponseWriter, r *http.Request) error {
		// A large body can take minutes on a slow link, and the mesh closes the connection of an unresponsive member.
		// If clearing the deadlines fails, later reads and writes fail too.
		control := http.NewResponseController(w)
		_, _ = control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})
		r, err := access.CheckDryRun(rt, r) // a member may run modified code
		if err != nil {
			return err
		}
		if rt.At == feature.OnLeader {
			rewind, err := bufferBody(rt, r)
			if err != nil {
				return err
			}
			if r = rewind(r); !f.cfg.Leading(rt.Protocol) {
				return feature.ErrNotLeading
			}
		}
		return f.admit(rt, w, r)
	})
}

// admit applies Route.Forwarders, and serves the request with its sender and principal.
func (f *Forwarder) admit(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	// Only the leader can check membership. Another node may have no log, or may not have replayed it yet.
	sender, isMember := f.cluster.sender(r.RemoteAddr, rt.At == feature.OnLeader)
	if !isMember {
		return fmt.Errorf("%w: %w", feature.ErrForwardingDenied, ErrNotMember)
	}
	if !sender.Trusted {
		r.Header.Del(auth.ForwardedRootHeader)
	}
	if r = feature.WithSender(r, sender); sender.Confined {
		return f.serveConfined(rt, w, r)
	}
	if err := f.checkSender(rt, r, sender); err != nil {
		return fmt.Errorf("%w: %w", feature.ErrForwardingDenied, err)
	}
	if rt.Protocol == feature.Services {
		r = feature.WithPrincipal(r, r.Header.Get(principalHeader))
	}
	return f.runHere(rt, w, r)
}

// runHere runs the handler of an admitted request on this node.
func (f *Forwarder) runHere(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	if rt.At == feature.OnLeader {
		return f.runOnLeader(rt, w, r)
	}
	return runLimited(rt, w, r)
}

func (f *Forwarder) checkSender(rt *feature.Route, r *http.Request, s feature.Sender) error {
	const remedy = "send the request to a node that may vote"
	switch may := rt.Forwarders; {
	case may == feature.OnlyLeader:
		if string(f.cluster.Leadership().Leader) != s.Peer {
			return errors.New("only the leader may request this")
		}
		return nil
	case may == feature.AnyMember, s.Trusted, may == feature.OperatorsOrSelf && r.PathValue("peer") == s.Peer:
		return nil
	case may == feature.Voters, !f.cfg.Auth.Enabled():
		return fmt.Errorf("its role is %s: %s", s.Role, remedy)
	}
	principal, err := f.cfg.Auth.Authenticate(r)
	if err != nil {
		return fmt.Errorf("its role is %s: provide credentials that the leader accepts, or %s", s.Role, remedy)
	}
	if err = f.cfg.ACLs.Authorize(principal, acl.ManageCluster); rt.Authorize != nil {
		err = rt.Authorize(r, principal)
	}
	if err == nil && rt.Audience != feature.Members {
		err = access.CheckAudience(f.cfg.ACLs, rt, r, principal)
	}
	if err == nil {
		r.Header.Set(principalHeader, principal) // the member's own claim does not count
		f.log.Info("accepted admin request forwarded by a member that may not vote",
			"route", rt.Pattern, "principal", principal, "name", s.Name)
	}
	return err
}
