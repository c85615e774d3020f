package network

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/network/diagnose"
)

// run executes the command against a cluster in which every name contains an escape sequence.
func run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	const hostile = "x\x1b[2J"
	identity := diagnose.Identity{Address: netip.MustParseAddr("10.213.0.1"), Site: hostile}
	status := diagnose.Status{
		Node: "a", Enabled: true, Identity: identity,
		Peers:    []diagnose.Peer{{Node: hostile, Identity: identity, Path: diagnose.Relayed}},
		Problems: []diagnose.Problem{{Verdict: diagnose.Warning, What: hostile, Do: hostile}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch node := r.URL.Query().Get("node"); {
		case r.URL.Path == "/muster/v1/nodes":
			_ = feature.WriteJSON(w, apitypes.NodesView{Nodes: []apitypes.NodeView{{Peer: "A", Name: "a"}, {Peer: "O", Name: "old"}}})
		case r.URL.Path == diagnose.ServicesPath:
			_ = feature.WriteJSON(w, diagnose.ServiceList{Services: []diagnose.Service{{
				Name: hostile, Backends: []diagnose.Backend{{Task: hostile}},
			}}})
		case node == "*":
			_ = feature.WriteJSON(w, apitypes.NodeResponses[diagnose.Status]{
				Nodes:       []diagnose.Status{status},
				Unreachable: []apitypes.UnreachableNode{{Node: "down", Reason: hostile}},
			})
		default:
			_ = feature.WriteJSON(w, status)
		}
	}))
	defer server.Close()
	var out strings.Builder
	c := Command()
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append(args, "--api", server.Listener.Addr().String()))
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func TestOutputEscapesNames(t *testing.T) {
	for _, args := range [][]string{{}, {"a"}, {"services"}, {"services", "/db"}, {"a", "-o", "json"}} {
		if out, err := run(t, args...); err != nil || strings.Contains(out, "\x1b") || !strings.Contains(out, "[2J") {
			t.Errorf("network %v: %v, output %q", args, err, out)
		}
	}
}

func TestCheckRejectsBadArguments(t *testing.T) {
	for args, want := range map[[2]string]string{
		{"a", "a"}: "both ends", {"a", "/db:x"}: `invalid port "x"`, {"/db:80", "a"}: "only TO", {"/db", "a"}: "no running",
	} {
		if _, err := run(t, "check", args[0], args[1]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("check %v: error = %v, want %q", args, err, want)
		}
	}
}
