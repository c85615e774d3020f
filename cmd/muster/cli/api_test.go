package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/offers/mesos"
)

func TestExplainStartsWithNodeMessage(t *testing.T) {
	nodes, err := client.New(client.Config{Address: "10.0.0.1:5050"})
	if err != nil {
		t.Fatal(err)
	}
	answer := func(code int, text string) error {
		return fmt.Errorf("TEARDOWN: POST http://10.0.0.1:5050/api/v1: %w", &client.StatusError{Code: code, Text: text})
	}
	const other = "http://10.0.0.1:5050 is not the cluster API (default port 5050): choose another address with --api"
	for _, c := range []struct {
		err  error
		want string
	}{
		{answer(400, "it is needed"), "it is needed"},
		{answer(404, `{"message":"secret \"a\" does not exist"}`), `secret "a" does not exist`},
		{answer(422, `{"message":"invalid","details":"mem"}`), `{"message":"invalid","details":"mem"}`},
		{fmt.Errorf("%w; try later", answer(503, "no leader elected")), "no leader elected; try later"},
		{answer(400, ""), "TEARDOWN: POST http://10.0.0.1:5050/api/v1: 400 Bad Request"},
		{answer(500, "panic"), "TEARDOWN: POST http://10.0.0.1:5050/api/v1: 500 Internal Server Error: panic"},
		{answer(404, "404 page not found"), other},
		{fmt.Errorf("GET_AGENTS: %w: a, b, c", mesos.ErrMissingRequired), other},
		{client.ErrDisconnected, "cannot connect to a node at http://10.0.0.1:5050: check that its daemon is running with " +
			"`api: 0.0.0.0:5050` and that no firewall blocks the port, or choose another node with --api (" +
			client.ErrDisconnected.Error() + ")"},
		{errors.New("of this program"), "of this program"},
	} {
		if got := DescribeError(c.err, nodes); got.Error() != c.want {
			t.Errorf("%v\n got %v\nwant %s", c.err, got, c.want)
		}
	}
	if DescribeError(nil, nodes) != nil {
		t.Error("Explain(nil) returned an error")
	}
}

func TestUnreachableDefaultAddressSuggestsLogin(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1:5050": true, "https://127.0.0.1:5050": false} {
		nodes, err := client.New(client.Config{Address: address})
		if err != nil {
			t.Fatal(err)
		}
		if got := DescribeError(client.ErrDisconnected, nodes); strings.Contains(got.Error(), "muster login") != want {
			t.Errorf("%s: got %q; want advice to log in: %v", address, got, want)
		}
	}
}

func TestConnectUsesFirstResponsiveNode(t *testing.T) {
	answering := func(code int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		t.Cleanup(s.Close)
		return strings.TrimPrefix(s.URL, "http://")
	}
	closed := httptest.NewServer(nil)
	closed.Close()
	dead, other, live, guarded := strings.TrimPrefix(closed.URL, "http://"), answering(404), answering(200), answering(401)
	for _, c := range []struct{ api, want string }{
		{live, live}, {dead, dead}, {dead + ", " + other + "," + live + "," + guarded, live}, {dead + "," + guarded, guarded}, {dead + "," + other, ""},
	} {
		for _, by := range []string{"flag", "variable"} {
			command := &cobra.Command{}
			command.SetContext(t.Context())
			AddFlags(command)
			t.Setenv("MUSTER_API", c.api)
			if by == "flag" {
				t.Setenv("MUSTER_API", "127.0.0.1:1")
				if err := command.Flags().Set("api", c.api); err != nil {
					t.Fatal(err)
				}
			}
			nodes, err := Connect(command)
			switch {
			case c.want != "" && (err != nil || nodes.Address() != "http://"+c.want):
				t.Errorf("%s by %s: %v, want %s", c.api, by, err, c.want)
			case c.want == "" && (err == nil || !strings.Contains(err.Error(), dead) || !strings.Contains(err.Error(), other+": GET")):
				t.Errorf("%s by %s: %v", c.api, by, err)
			}
		}
	}
}
