package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/contexts"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

// selection is the cluster that a command's flags, environment or context select.
type selection struct {
	nodes []*client.Client // the nodes that the user has named
	cfg   client.Config    // without an address
	saved contexts.Context
	// fromContext means that the addresses are those of saved, so that what the command learns belongs there.
	fromContext bool
}

// Connect returns a client for the cluster that the flags select. Once a node has responded, the client outlasts a
// restart of that node or a change of the leader: see connection.
func Connect(c *cobra.Command) (*client.Client, error) {
	selected, err := selectNodes(c)
	if err != nil {
		return nil, err
	}
	cluster, err := selected.newCluster(c)
	if err != nil {
		return nil, err
	}

	var identityAt func(*client.Client) *users.Identity
	isProbed := len(selected.nodes)+len(cluster.State().Learned) > 1
	if isProbed && selected.cfg.Token != "" && needsIdentity(c) {
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		identityAt = prefetchIdentity(ctx, cluster.Current())
	}
	if err := selected.connect(c.Context(), cluster); err != nil {
		return nil, err
	}

	conn := newConnection(c, cluster, selected.cfg)
	if identityAt != nil {
		conn.identity.Store(identityAt(cluster.Current()))
	}
	conn.named = selected.nodes
	conn.verifiesNodes = selected.usesTLS()
	conn.savesAddresses = selected.savesAddresses()
	return conn.client(selected.cfg)
}

func selectNodes(c *cobra.Command) (selection, error) {
	text, saved, err := selectCluster(c)
	if err != nil {
		return selection{}, err
	}
	explicit, _ := explicitSelection(c)
	s := selection{cfg: clientConfig(c, "", saved), saved: saved, fromContext: explicit == "" && saved.API != ""}
	for a := range strings.SplitSeq(text, ",") {
		a = strings.TrimSpace(a)
		if strings.Contains(strings.ToLower(text), "https://") && !strings.Contains(a, "://") {
			a = "https://" + withDefaultPort(a) // falling back to the next node must not drop TLS
		}
		node, err := client.New(clientConfig(c, a, saved))
		if err != nil {
			return selection{}, err
		}
		s.nodes = append(s.nodes, node)
	}
	return s, nil
}

func withDefaultPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), "5050")
}

func (s selection) usesTLS() bool {
	isPlain := func(n *client.Client) bool { return !strings.HasPrefix(n.Address(), "https:") }
	return !slices.ContainsFunc(s.nodes, isPlain)
}

// savesAddresses reports whether the command keeps its context's addresses current. That needs TLS, because another
// machine could have a saved address by the time it is used.
func (s selection) savesAddresses() bool { return s.fromContext && s.usesTLS() }

func (s selection) newCluster(c *cobra.Command) (*client.Cluster, error) {
	cfg := client.ClusterConfig{
		Nodes: s.nodes,
		OnSwitch: func(failed, next *client.Client, reason string) {
			output.Notef(c, "muster: %s %s; using %s", failed.Address(), reason, next.Address())
		},
	}
	if s.fromContext {
		cfg.Saved = client.ClusterState{Current: s.saved.LastUsed, Learned: s.saved.Fallbacks}
	}
	if s.savesAddresses() {
		cfg.Learn = true
		cfg.OnChange = func(state client.ClusterState) {
			if err := contexts.SaveAddresses(s.saved, state.Current, state.Learned); err != nil {
				output.Notef(c, "muster: warning: failed to save the cluster's addresses: %v", err)
			}
		}
	}
	return client.NewCluster(cfg)
}

// connect chooses the cluster's current node, and adds advice if there is none.
func (s selection) connect(ctx context.Context, cluster *client.Cluster) error {
	_, err := cluster.Connect(ctx)
	unreachable, ok := errors.AsType[*client.UnreachableError](err)
	if !ok {
		return err
	}
	advice := "check that their daemons are running, or choose other nodes with --api"
	switch {
	case s.fromContext && slices.ContainsFunc(unreachable.Errors, isCertificateError):
		advice = "if the cluster has a new CA or new addresses, run `muster cluster ca fingerprint` on a node, " +
			"and then `muster login ADDRESS --fingerprint FINGERPRINT`"
	case s.fromContext:
		advice = "check your network and that the daemons are running; " +
			"if the cluster has new addresses, run `muster login ADDRESS` with one of them"
	case slices.ContainsFunc(unreachable.Errors, isCertificateError):
		advice = "run `muster cluster ca export` on a node, and pass its output with --ca or $MUSTER_CA"
	}
	var tried strings.Builder
	for i, address := range unreachable.Addresses {
		fmt.Fprintf(&tried, "\n  %s: %v", address, unreachable.Errors[i])
	}
	return fmt.Errorf("cannot connect to any of the %d addresses: %s%s", len(unreachable.Addresses), advice, &tried)
}

func isCertificateError(err error) bool {
	_, ok := errors.AsType[*tls.CertificateVerificationError](err)
	return ok
}
