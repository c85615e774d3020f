package service

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestShowRequestsItsDetailsConcurrently(t *testing.T) {
	lastRequested := make(chan struct{})
	_, err := execute(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/versions"):
			select {
			case <-lastRequested:
			case <-time.After(time.Minute):
				t.Error("the addresses were not requested while the versions were pending")
			}
		case r.URL.Path == "/muster/v1/browse/service":
			close(lastRequested)
		}
		io.WriteString(w, `{"app": {"id": "/web", "tasks": []}}`)
	}, "", "show", "web", "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
}
