package client

import (
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// serveTLS starts an HTTPS server and returns its host:port and its CA file.
func serveTLS(t *testing.T, handler http.HandlerFunc) (address, ca string) {
	s := httptest.NewTLSServer(handler)
	t.Cleanup(s.Close)
	ca = filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return s.Listener.Addr().String(), ca
}

func TestCAImpliesTLS(t *testing.T) {
	address, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") })
	for given, want := range map[string]string{
		"node1": "https://node1:5050", "node1:6000": "https://node1:6000", "[::1]": "https://[::1]:5050",
		"https://node1": "https://node1",
	} {
		if c, err := New(Config{Address: given, CA: ca}); err != nil || c.Address() != want {
			t.Errorf("%s: got %v, %v, want %s", given, c, err, want)
		}
	}
	for _, given := range []string{"http://node1:5050", "HTTP://node1"} {
		if _, err := New(Config{Address: given, CA: ca}); !errors.Is(err, ErrPlainHTTP) {
			t.Errorf("%s: got %v, want ErrPlainHTTP", given, err)
		}
	}
	c, err := New(Config{Address: address, CA: ca})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.GetJSON(t.Context(), "/health", new(struct{})); err != nil {
		t.Error(err)
	}
}

func TestTLSClientNeverSendsPlainHTTP(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("got an unexpected plain HTTP request with Authorization %q", r.Header.Get("Authorization"))
	}))
	defer plain.Close()
	address, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, plain.URL, http.StatusTemporaryRedirect)
	})
	c, err := New(Config{Address: address, CA: ca, Principal: "ops", Secret: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.GetJSON(t.Context(), "/state", nil); !errors.Is(err, ErrPlainHTTP) {
		t.Errorf("redirect: got %v, want ErrPlainHTTP", err)
	}
	other, err := c.At(plain.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := other.GetJSON(t.Context(), "/state", nil); !errors.Is(err, http.ErrSchemeMismatch) {
		t.Errorf("node without TLS: got %v, want ErrSchemeMismatch", err)
	}
}
