package driver

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"

	"muster/node/client"
	"muster/offers/mesos"
)

// nodesVariable is the environment variable that names the nodes when a setting names ZooKeeper. Frameworks such as
// Chronos have one setting for both their state and a real ZooKeeper.
const nodesVariable = "MUSTER_NODES"

// masters are the addresses of the nodes that a framework's setting for Mesos's masters names, in
// each form that Mesos and Spark take: host:port, several with commas between, mesos://…,
// master@host:port, zk://host:port,…/path, file:///path of a file that holds one of these. Where
// ZooKeeper is named its hosts stand for nodes, by their usual port: those are the machines that
// were the masters. nodesVariable overrides that.
func masters(setting string) ([]string, error) {
	text := strings.TrimSpace(setting)
	if path, ok := strings.CutPrefix(text, "file://"); ok {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("masters %q: %w", setting, err)
		}
		text = strings.TrimSpace(string(content))
	}
	text = strings.TrimPrefix(text, "mesos://")
	if nodes := strings.TrimSpace(os.Getenv(nodesVariable)); nodes != "" && strings.HasPrefix(text, "zk://") {
		setting, text = nodesVariable+"="+nodes, nodes
	}
	scheme := ""
	if on := os.Getenv("LIBPROCESS_SSL_ENABLED"); on == "1" || on == "true" { // as Mesos's library is told
		scheme = "https://"
	}
	for _, s := range []string{"http://", "https://"} {
		if rest, ok := strings.CutPrefix(text, s); ok {
			scheme, text = s, rest
		}
	}
	text, keeper := strings.CutPrefix(text, "zk://")
	text, _, _ = strings.Cut(text, "/")
	text = text[strings.LastIndex(text, "@")+1:] // ZooKeeper's credentials, or the name of libprocess
	var nodes []string
	for host := range strings.SplitSeq(text, ",") {
		if host = strings.TrimSpace(host); host == "" {
			continue
		}
		if keeper {
			if name, _, err := net.SplitHostPort(host); err == nil {
				host = name
			}
			host = net.JoinHostPort(strings.Trim(host, "[]"), "5050")
		}
		u, err := url.Parse("http://" + host)
		if err != nil || u.Host != host || u.Hostname() == "" {
			return nil, fmt.Errorf("masters %q: %q is not a valid host:port", setting, host)
		}
		nodes = append(nodes, scheme+host)
	}
	switch {
	case len(nodes) == 0:
		return nil, fmt.Errorf("masters %q: expecting the host:port of a node, or a comma-separated list", setting)
	case nodes[0] == "local":
		return nil, errors.New(`masters "local": start a cluster with "muster dev" and use 127.0.0.1:5050 instead`)
	}
	return nodes, nil
}

// clients are those of the nodes that a setting names. Who has no setting for credentials can give
// them as to the command line.
func clients(setting string, credential *mesos.Credential) ([]*client.Client, error) {
	nodes, err := masters(setting)
	if err != nil {
		return nil, err
	}
	principal, secret := credential.GetPrincipal(), credential.GetSecret()
	if principal == "" {
		principal, secret = os.Getenv("MUSTER_PRINCIPAL"), os.Getenv("MUSTER_SECRET")
	}
	ca := cmp.Or(os.Getenv("MUSTER_CA"), os.Getenv("LIBPROCESS_SSL_CA_FILE"))
	var list []*client.Client
	for _, node := range nodes {
		c, err := client.New(client.Config{Address: node, Principal: principal, Secret: secret, CA: ca})
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}
