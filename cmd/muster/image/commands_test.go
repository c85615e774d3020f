package image

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/cmd/muster/imageclient"
	"muster/node/client"
)

func TestRemoveSucceedsWithoutAccessToCaches(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != imageclient.PushedPath:
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `[{"name":"index.docker.io/shop/web:1"}]`)
		default:
			fmt.Fprint(w, `{}`)
		}
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	c := removeCommand()
	c.SetContext(t.Context())
	if r, err := remove(c, nodes, "shop/web:1"); err != nil || !r.Pushed {
		t.Errorf("got %+v, %v, want the pushed image removed", r, err)
	}
	var out strings.Builder
	c.SetOut(&out)
	if err := removeAll(c, nodes, []string{"shop/missing:1", "shop/web:1"}); err == nil || out.String() != "removed shop/web:1\n" {
		t.Errorf("got %q, %v, want one image removed and an error for the other", out.String(), err)
	}
}

func TestExpiringAGroupNeedsConfirmation(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"removed":[%q]}`, r.URL.RawQuery)
	}))
	defer s.Close()
	for args, deletes := range map[string]bool{"/": false, "/ --force": false, "/ --yes": true, "shop/web": true} {
		var out strings.Builder
		c := expireCommand()
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs(strings.Fields(args + " --tags ci-* --api " + s.URL))
		if err := c.ExecuteContext(t.Context()); (err == nil) != deletes || strings.Contains(out.String(), "dryRun") == deletes {
			t.Errorf("%s: got %q, %v", args, out.String(), err)
		}
	}
}
