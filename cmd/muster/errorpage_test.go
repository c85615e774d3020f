package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestErrorPageOfAnotherServerIsShortAndNamesTheAddress(t *testing.T) {
	filler := strings.Repeat("<p>\x1b[2J filler</p>\n", 500)
	for _, c := range []struct {
		code       int
		page, want string
	}{
		{404, "<!DOCTYPE html>\n<html><head><title>No such\n page\x1b[2J</title></head>" + filler, "No such page"},
		{401, "<html>" + filler, "401 Unauthorized"},
		{501, "<html>" + filler, "501 Not Implemented"},
		{404, "404 Not Found\n\n" + filler, "404 Not Found"},
		{404, "Not Found", "404 Not Found"},
		{404, `{"detail":"no route"}`, "no route"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.code)
			_, _ = io.WriteString(w, c.page)
		}))
		for _, command := range []string{"node list", "service list", "run", "export"} {
			args := append(strings.Fields(command), "--api", server.URL)
			switch command {
			case "run":
				args = append(args, "true")
			case "export":
				if c.code == http.StatusNotFound { // export takes this for a release that lacks the feature
					continue
				}
				args = append(args, t.TempDir())
			}
			root := rootFor(args)
			root.SetArgs(args)
			root.SetOut(io.Discard)
			root.SetErr(io.Discard)
			err := root.ExecuteContext(t.Context())
			if err == nil {
				t.Errorf("%s, status %d: got no error", command, c.code)
				continue
			}
			if got := err.Error(); !strings.Contains(got, server.URL) || !strings.Contains(got, c.want) ||
				len(got) > 400 || strings.ContainsAny(got, "\x1b\n") {
				t.Errorf("%s, status %d: got %.200q, want a short line with the address and %q", command, c.code, got, c.want)
			}
		}
		server.Close()
	}
}
