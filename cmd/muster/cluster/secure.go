package cluster

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

type secureFlags struct{ apitypes.SecureRequest }

func secureCommand() *cobra.Command {
	var f secureFlags
	c := cli.Command("secure", "Require credentials and TLS, and confine workers", cobra.NoArgs, f.run)
	c.Long = `Secures an existing cluster, as "muster init" does for a new one. This cannot be undone.
Running tasks are not affected. Send the command to a node that may vote.

Without --yes, the command only lists what would stop working, and the nodes that are a risk.`
	c.Example = `  muster cluster secure --dry-run
  muster cluster secure --admin alice --yes`
	c.Flags().StringVar(&f.Admin, "admin", "", "create an admin with this name; required if there is none")
	c.Flags().BoolVar(&f.Force, "force", false, "secure the cluster despite the listed risks")
	cli.AddDryRunFlag(c)
	cli.AddYesFlag(c)
	return c
}

func (f *secureFlags) run(c *cobra.Command, nodes *client.Client, _ []string) error {
	path := apitypes.SecurePath
	if cli.IsDryRun(c) || !cli.IsConfirmed(c) {
		path += "?dryRun=true"
	}
	var plan apitypes.SecurePlan
	err := nodes.SendJSON(c.Context(), http.MethodPost, path, f.SecureRequest, &plan)
	if err != nil {
		return err
	}
	if err := output.Show(c, plan, func(out *output.Printer) { f.print(out, plan) }); err != nil {
		return err
	}
	if !cli.IsDryRun(c) && !cli.IsConfirmed(c) {
		return errors.New("nothing was changed: add --yes to confirm; securing a cluster cannot be undone")
	}
	return nil
}

func (f *secureFlags) print(out *output.Printer, plan apitypes.SecurePlan) {
	if plan.Secured {
		out.Line("The cluster is secured.")
	} else {
		out.Line("Once the cluster is secured:")
	}
	for _, change := range plan.Changes {
		out.Line("  - %s", change)
	}
	for _, r := range plan.Risks {
		out.Line("\nRisk on %s: %s\n  → %s", r.Node, r.Cause, r.Remedy)
	}
	if plan.Secured && len(plan.Changes) > 0 {
		out.Line("\nEarlier certificates stay valid until you run:  muster cluster ca rotate")
	}
	if plan.AdminToken != "" {
		out.Line("\nThe token of %s, for `muster login`, is shown only once:\n%s", f.Admin, plan.AdminToken)
	}
}
