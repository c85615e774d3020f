package auth

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"muster/node/users"
)

func TestVoucherNeedsVoterAndSameGrant(t *testing.T) {
	node := func(table string) *Authenticator {
		replica := users.Open(filepath.Join(t.TempDir(), "users"), slog.New(slog.DiscardHandler))
		if err := replica.Sync(t.Context(), func(context.Context) ([]byte, error) { return []byte(table), nil }); err != nil {
			t.Fatal(err)
		}
		replica.MarkSecured()
		return &Authenticator{Users: replica, TrustsRootOf: func(peer string) bool { return peer == "voter" }}
	}
	current, mesh := node(`[{"name":"ann","role":"viewer"}]`), &net.UnixAddr{}
	for name, tc := range map[string]struct {
		receiver *Authenticator
		local    net.Addr
		from     string
	}{
		"valid":         {current, mesh, "voter"},
		"from a worker": {current, mesh, "worker"},
		"from a client": {current, &net.TCPAddr{}, "voter"},
		"unknown user":  {node(`[]`), mesh, "voter"},
		"outdated role": {node(`[{"name":"ann","role":"admin"}]`), mesh, "voter"},
	} {
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, tc.local), "GET", "/", nil)
		r.RemoteAddr, r.Header["Authorization"] = tc.from, []string{current.Vouch(r, "ann", "")}
		if got, err := tc.receiver.Authenticate(r); (got == "ann" && err == nil) != (name == "valid") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
