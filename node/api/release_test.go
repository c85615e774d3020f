package api

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"muster/offers/registry/gate"
)

func TestOnlyACLIBeforeThePreviousReleaseIsRejected(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	created := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) })
	go func() { served <- Serve(t.Context(), l, created, 10, nil, nil) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Error(err)
		}
	})

	current := fmt.Sprint(gate.Current)
	for _, test := range []struct {
		sent     string
		status   int
		received string
	}{
		{"", http.StatusCreated, ""},
		{fmt.Sprint(gate.Previous - 1), http.StatusUpgradeRequired, current},
		{fmt.Sprint(gate.Previous), http.StatusCreated, current},
		{fmt.Sprint(gate.Current + 1), http.StatusCreated, current},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+l.Addr().String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set(gate.Header, test.sent)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if got := response.Header.Get(gate.Header); response.StatusCode != test.status || got != test.received {
			t.Errorf("format %q: got status %d and format %q, want %d and %q",
				test.sent, response.StatusCode, got, test.status, test.received)
		}
	}
}
