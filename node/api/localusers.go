package api

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
)

// LocalUsers limits an API to some users of this machine.
type LocalUsers struct {
	UIDs   []int                                            // empty if the API has no such limit
	UserOf func(client, server netip.AddrPort) (int, error) // returns the user who has opened a connection
	Caller Caller                                           // nil if containers cannot be identified
}

// Require wraps h so that it rejects the requests of other users and of other machines. Requests from containers are
// left to h, because an executor needs the agent API whichever user it runs as.
func (u LocalUsers) Require(h http.Handler) http.Handler {
	if len(u.UIDs) == 0 {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := u.check(r); err != nil {
			WriteError(w, Errorf(http.StatusForbidden, "This node serves only root and the local users in its setting "+
				"api_uids, and %v. Run the client as the user who started the node, or with sudo", err))
			return
		}
		h.ServeHTTP(w, r)
	})
}

func (u LocalUsers) check(r *http.Request) error {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if err != nil || !isTCP {
		return fmt.Errorf("the client %q has no TCP address", r.RemoteAddr)
	}
	server := local.AddrPort()

	uid, err := u.UserOf(client, server)
	if err != nil {
		return fmt.Errorf("the client's user is unknown (%w)", err)
	}
	if uid == 0 || slices.Contains(u.UIDs, uid) || u.isContainer(client, server) {
		return nil
	}
	return fmt.Errorf("the client has the user ID %d", uid)
}

func (u LocalUsers) isContainer(client, server netip.AddrPort) bool {
	if u.Caller == nil {
		return false
	}
	container, err := u.Caller(client, server)
	return err == nil && container != ""
}
