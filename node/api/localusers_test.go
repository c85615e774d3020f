package api_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"muster/node/api"
)

func TestOnlyListedLocalUsersAreServed(t *testing.T) {
	errGone := errors.New("the socket no longer exists")
	for name, c := range map[string]struct {
		uids               []int
		uid                int
		container          string
		userErr, callerErr error
		want               int
	}{
		"no limit":          {uid: 65534, want: 200},
		"root":              {uids: []int{1000}, want: 200},
		"listed user":       {uids: []int{1000}, uid: 1000, want: 200},
		"other user":        {uids: []int{1000}, uid: 65534, want: 403},
		"executor":          {uids: []int{1000}, uid: 65534, container: "c1", want: 200},
		"unknown user":      {uids: []int{1000}, userErr: errGone, want: 403},
		"unknown container": {uids: []int{1000}, uid: 65534, container: "c1", callerErr: errGone, want: 403},
	} {
		users := api.LocalUsers{
			UIDs:   c.uids,
			UserOf: func(_, _ netip.AddrPort) (int, error) { return c.uid, c.userErr },
			Caller: func(_, _ netip.AddrPort) (string, error) { return c.container, c.callerErr },
		}
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		w, served := httptest.NewRecorder(), false
		h := users.Require(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true }))
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/api/v1", nil))
		if w.Code != c.want || served != (c.want == 200) {
			t.Errorf("%s: got %d %s, want %d", name, w.Code, w.Body, c.want)
		}
	}
}
