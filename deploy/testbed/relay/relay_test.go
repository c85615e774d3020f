package relay

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestRelayForwardsAndCountsRequests(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test compares the response
		_, _ = w.Write(body)
	}))
	defer node.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw})
	r, err := Start(Config{Target: node.Listener.Addr().String(), CA: string(ca)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.CA)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer client.CloseIdleConnections()

	sent := strings.Repeat("x", 2*inFlight)
	for _, path := range []string{"/a", "/b?c"} {
		response, err := client.Post(r.URL+path, "text/plain", strings.NewReader(sent))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || string(got) != sent {
			t.Fatalf("got %d of %d bytes, %v", len(got), len(sent), err)
		}
	}

	got := r.Traffic()
	hasAllBytes := min(got.Sent, got.Received) > 2*len(sent) && got.Payload > 4*len(sent)
	if !slices.Equal(got.Requests, []string{"POST /a", "POST /b?c"}) || !hasAllBytes {
		t.Errorf("got %+v, want both requests and their bytes", got)
	}
	if got.RoundTrips < 4 {
		t.Errorf("got %d round trips, want at least the two handshakes and the two requests", got.RoundTrips)
	}
	r.Reset()
	if got := r.Traffic(); got.Bytes() != 0 || got.RoundTrips != 0 {
		t.Errorf("got %+v after Reset, want no traffic", got)
	}
}
