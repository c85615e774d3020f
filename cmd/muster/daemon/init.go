package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/config"
	"muster/node/membership"
	"muster/p2p/identity"
)

// createdCluster is the output of `muster init`.
type createdCluster struct {
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	Dir       string `json:"dir"`
	Token     string `json:"token"` // the join token

	// The remaining fields are set for a secured cluster.
	Admin       string `json:"admin,omitempty"`
	AdminToken  string `json:"admin_token,omitempty"`
	CA          string `json:"ca,omitempty"` // PEM
	Fingerprint string `json:"fingerprint,omitempty"`
}

func initCommand() *cobra.Command {
	var created createdCluster
	var start, insecure bool
	c := &cobra.Command{
		Use: "init", Short: "Create a cluster with this node as its first member", Args: cobra.NoArgs,
		Long: `Creates a cluster with this node as its first member, and prints a join token.

The cluster is secured: clients need a user's token, other machines must use TLS, and a worker has access
only to its own tasks. The command creates the first admin, and prints that user's token. Root on this
machine needs no login. The join token admits only workers, and expires.

With --insecure the cluster has no users. Every local user of a node can then become root on every node,
and the join token admits any number of voters and never expires.

In a secured cluster, every node that may vote serves clients on port 5050 of all its interfaces, unless
the setting api has another address. Without systemd, omit --start and run "muster daemon".

--advertise-name gives the whole cluster a DNS name, which outlives this machine. Point its records at the
voters. The cluster stores it in the profile cluster-name: see "muster node settings list".

` + savedSettingsHelp,
		Example: `  muster init --start
  muster init --admin alice --start --cluster production --advertise-ip 203.0.113.10
  muster init --admin alice --start --advertise-name muster.example.org`,
		RunE: func(c *cobra.Command, _ []string) error { return suggestSudo(created.run(c, start, insecure)) },
	}
	c.Flags().StringVar(&created.Cluster, "cluster", "muster", "display name of the cluster")
	c.Flags().StringVar(&created.Admin, "admin", "admin", "name of the first admin")
	c.Flags().BoolVar(&insecure, "insecure", false, "create a cluster without users, which trusts every node and local user")
	addStartFlag(c, &start)
	settings.AddFlags(c, "dir", "name", "listen", "mesh_port", "advertise_ip", "advertise_name", "advertise_port",
		"region", "api")
	output.AddFlag(c)
	return c
}

func (v *createdCluster) run(c *cobra.Command, start, insecure bool) error {
	if insecure && c.Flags().Changed("admin") {
		return errors.New("--insecure creates no user: omit either it or --admin")
	}
	reader, err := settings.NewReader(c)
	if err != nil {
		return err
	}
	cfg, err := reader.Read()
	if err != nil {
		return err
	}
	saved, err := settings.ToSave(c, cfg)
	if err != nil {
		return err
	}
	if start {
		if err := checkService(c); err != nil {
			return err
		}
	}
	err = v.create(cfg, insecure)
	if errors.Is(err, identity.ErrHasIdentity) {
		return fmt.Errorf("%s is already a member of a cluster: start it with `%s`", cfg.Dir, startCommandLine(c, start))
	}
	if err != nil {
		return err
	}
	delete(saved, "advertise_name") // the cluster stores it instead, so that it can be changed from anywhere
	if err := saved.Write(cfg); err != nil {
		return err
	}
	if cfg, err = reader.Read(); err != nil { // the defaults depend on the membership
		return err
	}
	defer reportMachineProblems(c, cfg)
	// Print the tokens first, so that they are not lost if the daemon fails to start.
	if err := output.Show(c, v, func(out *output.Printer) { v.print(c, out, cfg, start) }); err != nil || !start {
		return err
	}
	return startService(c, cfg)
}

func (v *createdCluster) create(cfg config.Config, insecure bool) error {
	v.Dir = cfg.Dir
	if insecure {
		v.Admin = ""
		token, err := node.Init(cfg, v.Cluster)
		v.ClusterID, v.Token = token.Cluster(), token.String()
		return err
	}
	s, err := node.InitSecured(cfg, v.Cluster, v.Admin)
	if err != nil {
		return err
	}
	v.ClusterID, v.Token = s.WorkerToken.Cluster(), s.WorkerToken.String()
	v.AdminToken, v.CA, v.Fingerprint = s.Admin.Token, string(s.CA.PEM()), cli.Fingerprint(s.CA.DER())
	return nil
}

func (v *createdCluster) print(c *cobra.Command, out *output.Printer, cfg config.Config, start bool) {
	out.Line("Created cluster %q (%s) in %s.", v.Cluster, v.ClusterID, v.Dir)
	out.Line("")
	join := sudoMuster() + " join "
	if start {
		join += "--start "
	} else {
		out.Line("Start this node:      %s", startCommandLine(c, false))
	}
	if v.Admin == "" {
		out.Line("Add another node:     %s%s", join, v.Token)
		out.Line("")
		out.Line("Anyone who has the token can join the cluster. Keep it secret.")
		out.Line("It never expires, and a node that joins with it may receive all of the cluster's keys and secrets.")
		out.Line("The cluster is not secured: every local user of a node can become root on every node.")
		out.Line("To secure it, run:  %s cluster secure --admin NAME", sudoMuster())
		return
	}
	login, notes := loginCommandLine(cfg, v.Fingerprint)
	out.Line("Add a worker:         %s%s", join, v.Token)
	out.Line("Add a voter:          %s token create --role any", sudoMuster())
	out.Line("Log in:               %s", login)
	out.Line("%-21s %s", "Token of "+v.Admin+":", v.AdminToken)
	out.Line("")
	for _, note := range notes {
		out.Line("%s", note)
	}
	out.Line("The cluster is secured. Both tokens are shown only once. Root on this machine needs no login.")
	out.Line("Three voters survive the loss of one. Each receives all of the cluster's keys and secrets.")
	out.Line("The join token admits %d workers within %.0f hours. They may run any service, and then get its secrets.",
		membership.FirstTokenUses, membership.FirstTokenTTL.Hours())
	out.Line("To keep machines apart, run:  %s token create --pool shops", sudoMuster())
}

// loginCommandLine returns a command that logs in at the node, and notes on the machines from which it works.
func loginCommandLine(cfg config.Config, fingerprint string) (line string, notes []string) {
	host, port := apiHostPort(cfg)
	switch ip := net.ParseIP(host); {
	case ip.IsLoopback():
		notes = []string{
			"The login works only on this machine. For other machines, first set `api: 0.0.0.0:5050` in " + cfg.File + ",",
			"restart the daemon if it runs, and use this machine's address in the command.",
		}
	case ip.IsPrivate() && cfg.AdvertiseIP == "":
		notes = []string{
			portAdvice(cfg),
			host + " is a private address. If other machines reach this one at a public address, set advertise_ip in",
			cfg.File + ", restart the daemon, create a new join token, and log in at that address.",
		}
	default:
		notes = []string{portAdvice(cfg)}
	}
	trust := " --fingerprint " + fingerprint
	if cfg.TLSCert != "" { // the cluster's CA has not signed it, and it usually covers only names
		host, trust = cmp.Or(cfg.AdvertiseName, cfg.Hostname), ""
		notes = append(notes, "Log in at a name that tls_cert covers. Add --ca if a private CA has signed it.")
	}
	return "muster login " + shellescape.Quote("https://"+net.JoinHostPort(host, port)) + trust, notes
}

// portAdvice names the ports that a firewall must allow for a node that serves other machines.
func portAdvice(cfg config.Config) string {
	_, port := apiHostPort(cfg)
	return fmt.Sprintf("Allow port %d (TCP and UDP) for the other nodes, and port %s (TCP) for logins.", cfg.AdvertisePort, port)
}

// apiHostPort returns the address at which clients reach the API. The node's own TLS certificate covers it.
func apiHostPort(cfg config.Config) (host, port string) {
	host, port, _ = net.SplitHostPort(cmp.Or(cfg.AdvertiseAPI, cfg.API)) // both are validated
	switch ip, mesh := net.ParseIP(host), cfg.MeshAddresses(); {
	case cfg.AdvertiseName != "" && !ip.IsLoopback():
		host = config.CanonicalName(cfg.AdvertiseName)
	case cfg.AdvertiseAPI != "" || ip.IsLoopback():
	case cfg.AdvertiseIP != "":
		host = cfg.AdvertiseIP
	case ip.IsUnspecified() && len(mesh) > 0:
		host, _ = config.HostPort(mesh[0])
	}
	return host, port
}
