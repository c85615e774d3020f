package peers

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRelayedReadsNeedCredentials(t *testing.T) {
	w := httptest.NewRecorder()
	new(Forwarder).MasterAPIHandler(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest("GET", "/state", nil))
	if w.Code != http.StatusForbidden {
		t.Errorf("got status %d, want 403", w.Code)
	}
}
