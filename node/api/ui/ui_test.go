package ui

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func get(path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	rec := httptest.NewRecorder()
	Handler().ServeHTTP(rec, r)
	return rec
}

// TestPageLoadsNoExternalResources checks that every asset that the page references is served locally and is small
// enough for a slow link.
func TestPageLoadsNoExternalResources(t *testing.T) {
	rec := get("/")
	page := rec.Body.String()
	if rec.Code != http.StatusOK || !strings.Contains(page, "<title>muster</title>") {
		t.Fatalf("%d %.100s", rec.Code, page)
	}
	packed := 0
	for _, ref := range regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(page, -1) {
		if strings.HasPrefix(ref[1], "data:") {
			continue
		}
		rec := get("/"+ref[1], "Accept-Encoding", "gzip")
		if rec.Code != http.StatusOK || rec.Header().Get("Content-Encoding") != "gzip" {
			t.Errorf("%s: %d", ref[1], rec.Code)
		}
		packed += rec.Body.Len()
		if again := get("/"+ref[1], "If-None-Match", rec.Header().Get("ETag")); again.Code != http.StatusNotModified {
			t.Errorf("%s: got status %d for a cached file, want 304", ref[1], again.Code)
		}
	}
	if packed == 0 || packed > 100<<10 {
		t.Errorf("the UI is %d bytes compressed, want at most 100 KiB", packed)
	}
}

func TestUnknownPathsAreNotThePage(t *testing.T) {
	for _, path := range []string{"/no/such", "/ui/", "/ui/../ui.go", "/ui/index.html"} {
		if rec := get(path); rec.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, rec.Code)
		}
	}
}

func TestMarathonsUIAddressRedirectsToThePage(t *testing.T) {
	if rec := get("/ui"); rec.Code != http.StatusFound || rec.Header().Get("Location") != "/" {
		t.Errorf("GET /ui: got status %d with Location %q, want 302 with Location /",
			rec.Code, rec.Header().Get("Location"))
	}
}
