package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/feature"
	"muster/node/gateway"
)

// failingCluster is a connection to in-memory nodes. Requests to the first one, "a", fail in a given way.
type failingCluster struct {
	nodes    *client.Client
	ctx      func() context.Context
	received string // for each request other than a probe, the name of its node
}

// newFailingCluster starts with the nodes in names. fail returns nil if "a" shall accept a request.
func newFailingCluster(t *testing.T, names string, isolated bool, fail func() error) *failingCluster {
	f := &failingCluster{}
	transport := roundTripper(func(r *http.Request) (*http.Response, error) {
		name, w := r.URL.Hostname(), httptest.NewRecorder()
		switch r.URL.Path {
		case nodesPath:
			if name == "a" && isolated {
				w.WriteString(`{}`)
			} else {
				w.WriteString(`{"leader":"p"}`)
			}
		case "/muster/v1/endpoints":
			w.WriteString(`{}`)
		default:
			f.received += name
			if name != "a" {
				break
			}
			if err := fail(); feature.Status(err) != http.StatusInternalServerError {
				feature.TextErrors.Write(w, err)
			} else if err != nil {
				return nil, err
			}
		}
		return w.Result(), nil
	})

	var cfg client.ClusterConfig
	for _, name := range names {
		node, err := client.New(client.Config{Address: string(name), Transport: transport})
		if err != nil {
			t.Fatal(err)
		}
		cfg.Nodes = append(cfg.Nodes, node)
	}
	cluster, err := client.NewCluster(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c := &cobra.Command{}
	c.SetContext(t.Context())
	c.SetErr(io.Discard)
	conn := newConnection(c, cluster, client.Config{})
	conn.established.Store(true)
	f.ctx = c.Context
	direct := func(http.RoundTripper) http.RoundTripper { return transport }
	f.nodes, err = conn.client(client.Config{WrapTransport: direct})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

var errPowerCut = &client.UnresponsiveError{Address: "http://a:5050", Silence: 7 * time.Second}

func TestTransferContinuesWhereItCan(t *testing.T) {
	unavailable := feature.Errorf(http.StatusServiceUnavailable, "node c is unresponsive")
	for name, test := range map[string]struct {
		nodes    string
		failure  error
		once     bool
		isolated bool
		want     string
		succeeds bool
	}{
		"a power cut":          {nodes: "ab", failure: errPowerCut, want: "abb", succeeds: true},
		"no other node":        {nodes: "a", failure: errPowerCut, want: "a"},
		"no leader":            {nodes: "ab", failure: feature.ErrNoLeader, want: "abb", succeeds: true},
		"a partition":          {nodes: "ab", failure: unavailable, isolated: true, want: "abb", succeeds: true},
		"another node is down": {nodes: "ab", failure: unavailable, want: "aaaa"},
		"a new leader":         {nodes: "ab", failure: gateway.ErrLeaderLost, once: true, want: "aaa", succeeds: true},
		"a closed connection":  {nodes: "a", failure: io.ErrUnexpectedEOF, once: true, want: "aaa", succeeds: true},
		"a lasting failure":    {nodes: "a", failure: io.ErrUnexpectedEOF, want: "aaaa"},
		"a rejection":          {nodes: "ab", failure: feature.ErrRefused, want: "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			failure := test.failure
			f := newFailingCluster(t, test.nodes, test.isolated, func() error {
				err := failure
				if test.once {
					failure = nil
				}
				return err
			})
			err := Transfer(f.ctx(), func(ctx context.Context) error {
				if err := send(ctx, f.nodes, "PUT /muster/v1/images/uploads"); err != nil {
					return err
				}
				return send(ctx, f.nodes, "POST /muster/v1/images/push")
			})
			if (err == nil) != test.succeeds || f.received != test.want {
				t.Errorf("%s: got %v after requests to %q, want %q", name, err, f.received, test.want)
			}
		})
	}
}

func TestReadIsRepeatedOnlyAtAnotherNodeAfterAPowerCut(t *testing.T) {
	for _, names := range []string{"a", "ab"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFailingCluster(t, names, false, func() error { return errPowerCut })
			if err := send(f.ctx(), f.nodes, "GET /v2/apps"); (err == nil) != (names == "ab") || f.received != names {
				t.Errorf("%s: got %v after requests to %q", names, err, f.received)
			}
		})
	}
}

func TestAwaitLeavesALostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailingCluster(t, "ab", false, func() error { return errPowerCut })
		err := Await(f.ctx(), func() (bool, error) { return true, send(f.ctx(), f.nodes, "POST /stream") })
		if err != nil || f.received != "ab" {
			t.Errorf("got %v after requests to %q", err, f.received)
		}
	})
}

func TestMessageNamesTheNodeThatWasLost(t *testing.T) {
	other, err := client.New(client.Config{Address: "b"})
	if err != nil {
		t.Fatal(err)
	}
	got := DescribeError(errPowerCut, other)
	text := got.Error()
	if !strings.Contains(text, errPowerCut.Address) || strings.Contains(text, "doctor") || IsOutage(got) {
		t.Errorf("got %q", text)
	}
}
