package daemon

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/admin"
	"muster/node/config"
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
	c := &cobra.Command{
		Use: "init", Short: "Create a cluster with this node as its first member", Args: cobra.NoArgs,
		Long: `Creates a cluster with this node as its first member, and prints a join token.

With --admin the cluster is secured: clients need a user's token, other machines must use TLS, and a
worker has access only to its own tasks. The join token then admits only workers, and expires.

` + savedSettingsHelp,
		Example: `  muster init --cluster production --admin alice
  muster daemon`,
		RunE: func(c *cobra.Command, _ []string) error {
			if _, err := output.WantsJSON(c); err != nil { // the tokens cannot be shown again
				return err
			}
			cfg, err := settings.Read(c)
			if err != nil {
				return err
			}
			saved, err := settings.ToSave(c, cfg)
			if err != nil {
				return err
			}
			err = created.create(cfg, c.Flags().Changed("admin"))
			if errors.Is(err, identity.ErrHasIdentity) {
				return fmt.Errorf("%s is already a member of a cluster: start it with `%s`", cfg.Dir, settings.DaemonCommandLine(c))
			}
			if err != nil {
				return err
			}
			if err := saved.Write(cfg); err != nil {
				return err
			}
			return output.Show(c, created, func(out *output.Printer) { created.print(out, settings.DaemonCommandLine(c)) })
		},
	}
	c.Flags().StringVar(&created.Cluster, "cluster", "muster", "display name of the cluster")
	c.Flags().StringVar(&created.Admin, "admin", "", "secure the cluster, and create an admin with this name")
	settings.AddFlags(c, "dir", "name", "listen", "mesh_port", "advertise_ip", "advertise_name", "advertise_port", "region")
	output.AddFlag(c)
	return c
}

func (v *createdCluster) create(cfg config.Config, secured bool) error {
	v.Dir = cfg.Dir
	if !secured {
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

func (v *createdCluster) print(out *output.Printer, daemonCommand string) {
	out.Line("Created cluster %q (%s) in %s.", v.Cluster, v.ClusterID, v.Dir)
	out.Line("")
	out.Line("Start this node:      %s", daemonCommand)
	if v.Admin == "" {
		out.Line("Add another node:     muster join %s", v.Token)
		out.Line("")
		out.Line("Anyone who has the token can join the cluster. Keep it secret.")
		out.Line("It never expires, and a node that joins with it may receive all of the cluster's keys and secrets.")
		out.Line("The cluster is not secured: every local user of a node can become root on every node.")
		out.Line("To secure it, run:  muster cluster secure --admin NAME")
		return
	}
	out.Line("Add a worker:         muster join %s", v.Token)
	out.Line("Add a voter:          muster token create")
	out.Line("Log in:               muster login https://HOST:5050 --fingerprint %s", v.Fingerprint)
	out.Line("%-21s %s", "Token of "+v.Admin+":", v.AdminToken)
	out.Line("")
	out.Line("The cluster is secured. Both tokens are shown only once. Root on this machine needs no login.")
	out.Line("Three voters survive the loss of one. Each receives all of the cluster's keys and secrets.")
	out.Line("The join token admits %d workers within %.0f hours. They may run any service, and then get its secrets.",
		admin.FirstTokenUses, admin.FirstTokenTTL.Hours())
	out.Line("To keep machines apart, run:  muster token create --role worker --pool shops")
}
