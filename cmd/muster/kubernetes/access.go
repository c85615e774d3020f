package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/frameworks/kubernetes/spec"
)

const (
	probeTimeout = 2 * time.Second
	firstAPIPort = 6443
)

// access describes how this machine reaches an API server.
type access struct {
	server  string // empty for the virtual IP
	publish int    // a port that must be published first, or 0
}

// findAccess prefers the virtual IP, which works only on nodes and in tasks. Other machines use a published port of the
// node that they already reach, or else of a node with an API server.
func findAccess(c *cobra.Command, t target, st spec.Status) (a access, _ error) {
	if acceptsConnections(c.Context(), st.Server) {
		return a, nil
	}
	port := st.Cluster.PublishedPort
	if port == 0 {
		var list spec.List
		if err := t.nodes.GetJSON(c.Context(), spec.Path, &list); err != nil {
			return a, err
		}
		port = unusedPort(list)
		a.publish = port
	}
	node, err := url.Parse(cli.CurrentAddress(c, t.nodes))
	if err != nil {
		return a, err
	}
	serverAt := func(host string) string { return "https://" + net.JoinHostPort(host, strconv.Itoa(port)) }
	a.server = serverAt(node.Hostname())
	if len(st.ControlPlane) == 0 || len(st.ControlPlane[0].Hosts) == 0 {
		return a, nil
	}

	// A loopback address is a tunnel for only the API. A node where the control plane may not run lacks the port.
	other := serverAt(st.ControlPlane[0].Hosts[0])
	if cli.IsLoopback(node) ||
		(a.publish == 0 && !acceptsConnections(c.Context(), a.server) && acceptsConnections(c.Context(), other)) {
		a.server = other
	}
	return a, nil
}

// assumeAccess replaces findAccess while the API server cannot be probed yet. It prefers a published port, which also
// works on nodes.
func assumeAccess(nodeURL string, st spec.Status) (a access) {
	port := st.Cluster.PublishedPort
	if node, err := url.Parse(nodeURL); err == nil && port != 0 && !cli.IsLoopback(node) {
		a.server = "https://" + net.JoinHostPort(node.Hostname(), strconv.Itoa(port))
	}
	return a
}

func acceptsConnections(ctx context.Context, server string) bool {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", strings.TrimPrefix(server, "https://"))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func unusedPort(list spec.List) int {
	port := firstAPIPort
	for slices.ContainsFunc(list.Clusters, func(st spec.Status) bool { return st.Cluster.PublishedPort == port }) {
		port++
	}
	return port
}

// unusedFileName returns a name for a kubeconfig in the current directory.
func unusedFileName() string {
	name := "kubeconfig"
	for n := 2; fileExists(name); n++ {
		name = fmt.Sprint("kubeconfig-", n)
	}
	return name
}

func fileExists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// checkNewFile returns an error if createPrivateFile is certain to fail.
func checkNewFile(name string) error {
	if fileExists(name) {
		return fmt.Errorf("%q: %w: choose another name", name, fs.ErrExist)
	}
	_, err := os.Stat(filepath.Dir(name))
	return err
}

// instructions returns the lines that tell the user how to get a working kubeconfig.
func (a access) instructions(t target, file string) (lines []string) {
	if a.publish != 0 {
		lines = append(lines, "This machine is outside the cluster network. Open a port on the control plane's nodes:",
			fmt.Sprintf("  %s --publish %d", t.commandLine("upgrade"), a.publish))
	}
	command := t.commandLine("kubeconfig")
	if a.server != "" {
		command += " --server " + shellescape.Quote(a.server)
	}
	return append(lines, "To use the cluster:",
		fmt.Sprintf(`  %s --file %s && export KUBECONFIG="$PWD/%[2]s"`, command, file))
}

// setUpAccess writes a kubeconfig for this machine to file, unless that is empty. It returns the user's next steps.
func setUpAccess(c *cobra.Command, t target, st spec.Status, file string) ([]string, error) {
	a, err := findAccess(c, t, st)
	switch {
	case err != nil:
		return nil, err
	case file == "":
		return a.instructions(t, unusedFileName()), nil
	case a.publish != 0:
		for _, line := range a.instructions(t, unusedFileName()) {
			output.Notef(c, "%s", line)
		}
		return nil, errors.New("--kubeconfig: the cluster is ready, but this machine cannot reach it without --publish")
	}
	config, err := t.requestKubeconfig(c, spec.KubeconfigRequest{Server: a.server})
	if err == nil {
		err = createPrivateFile(file, config.YAML)
	}
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w; the cluster is ready, so use `%s`", err, t.commandLine("kubeconfig"))
	}
	if a.server != "" && !acceptsConnections(c.Context(), a.server) {
		output.Notef(c, "%s does not accept connections from this machine: check the firewall.", a.server)
	}
	return []string{"To use the cluster:", "  kubectl --kubeconfig " + shellescape.Quote(file) + " get nodes"}, nil
}
