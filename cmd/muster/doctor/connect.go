package doctor

import (
	"net"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/config"
)

// connect returns a client for this node's daemon.
func connect(c *cobra.Command, cfg config.Config) (*client.Client, error) {
	return cli.ConnectTo(c, dialAddress(cfg.API))
}

// dialAddress replaces a wildcard listen address, which no certificate covers, with loopback.
func dialAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// checkAPIError returns the finding for a failed request to the daemon's API. If the daemon requires credentials and
// none were given, the finding is only a warning, because the daemon is working correctly. Wrong credentials are
// reported as a problem.
func checkAPIError(c *cobra.Command, nodes *client.Client, err error) finding {
	const setCredentials = "run `muster login ADDRESS`, or set MUSTER_PRINCIPAL and MUSTER_SECRET; with sudo, add " +
		"--preserve-env=MUSTER_PRINCIPAL,MUSTER_SECRET"
	principal, flagErr := cli.FlagOrEnv(c, "principal", "MUSTER_PRINCIPAL", "$MUSTER_TOKEN")
	switch {
	case cli.HasStatus(err, http.StatusUnauthorized) && flagErr == nil && !cli.HasCredentials(c):
		return finding{
			Check: "api", Verdict: warning, Do: setCredentials,
			What: "the daemon requires credentials, so the cluster checks were skipped",
		}
	case cli.HasStatus(err, http.StatusUnauthorized):
		return finding{Check: "api", Verdict: trouble, What: "the daemon rejected the credentials of " + principal, Do: setCredentials}
	}
	return finding{Check: "api", Verdict: trouble, What: cli.DescribeError(err, nodes).Error(), Do: "specify the daemon's address with --api"}
}
