package proxy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"
)

func TestClientCannotForgeForwardingHeaders(t *testing.T) {
	in := httptest.NewRequest(http.MethodGet, "http://a.test:4444/", nil)
	for _, name := range []string{"X_Forwarded_For", "X-Forwarded_Proto", "X_Real_IP", "X.Real.IP"} {
		in.Header.Set(name, "forged")
	}
	in.Header.Set("X_Other", "kept")
	out := in.Clone(t.Context())
	(&Proxy{cfg: Config{HTTPPort: 8080}}).rewrite(&httputil.ProxyRequest{In: in, Out: out})
	h := out.Header
	if strings.Contains(fmt.Sprint(h), "forged") || h.Get("X-Forwarded-Port") != "8080" || h.Get("X_Other") != "kept" {
		t.Errorf("the backend receives %v", h)
	}
}
