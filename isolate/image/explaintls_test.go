package image

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestTLSErrorsMentionInsecureRegistries(t *testing.T) {
	plain, selfSigned := httptest.NewServer(nil), httptest.NewUnstartedServer(nil)
	defer plain.Close()
	selfSigned.Config.ErrorLog = log.New(io.Discard, "", 0)
	selfSigned.StartTLS()
	defer selfSigned.Close()
	w := newRegistryTransport(nil, time.Minute)
	defer w.close()
	for _, s := range []*httptest.Server{plain, selfSigned} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+s.Listener.Addr().String()+"/v2/", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.RoundTrip(r); err == nil || !strings.Contains(err.Error(), "insecure_registries") {
			t.Errorf("%s: got %v", s.URL, err)
		}
	}
}
