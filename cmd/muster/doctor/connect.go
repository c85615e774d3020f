package doctor

import (
	"net"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/node/client"
	"muster/node/config"
)

// connect returns a client for this node's daemon.
func connect(c *cobra.Command, cfg config.Config) (*client.Client, error) {
	return ask.ConnectTo(c, dialAddress(cfg.API))
}

// dialAddress replaces a wildcard listen address, which no certificate covers, with loopback.
func dialAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}
