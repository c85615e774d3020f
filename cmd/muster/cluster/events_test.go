package cluster

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"muster/node/client"
)

func TestEventsAreFollowedWithOneRequestEach(t *testing.T) {
	queries := make(chan string, 10)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		queries <- r.URL.RawQuery
		if n := len(queries); n < 3 {
			fmt.Fprintf(w, `{"events":[{"kind":"node","subject":"one","message":"event %d"}],"cursor":"%d"}`, n, n)
		} else {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := eventsCommand()
	c.SetContext(t.Context())
	c.SetOut(&out)
	c.SetErr(io.Discard)
	if err := new(eventOptions).run(c, nodes); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("got %v, want status 401", err)
	}

	close(queries)
	var got []string
	for q := range queries {
		got = append(got, q)
	}
	if want := []string{"limit=20", "after=1", "after=2"}; !slices.Equal(got, want) {
		t.Errorf("got the queries %q, want %q", got, want)
	}
	if strings.Count(out.String(), "node one") != 2 || !strings.HasSuffix(out.String(), "event 2\n") {
		t.Errorf("got %q", out.String())
	}
}

func TestEventSearchNamesAnOldRelease(t *testing.T) {
	s := httptest.NewServer(http.NotFoundHandler())
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	c := eventsCommand()
	c.SetContext(t.Context())
	if err := c.Flags().Set("since", "1h"); err != nil {
		t.Fatal(err)
	}
	if err := new(eventOptions).run(c, nodes); !errors.Is(err, errNoHistory) {
		t.Errorf("got %v, want %v", err, errNoHistory)
	}
}
