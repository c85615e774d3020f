package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/extension/pool"
)

const (
	promotionTimeout = 2 * time.Minute // for an election, or for the restart of the node's daemon
	quorumTimeout    = time.Minute     // for the node to copy the replicated state and take its place in the quorum
)

func nodePromoteCommand() *cobra.Command {
	c := cli.Command("promote NODE", "Give a worker or gateway the right to vote", cli.ExactlyOneArg("NODE"), runPromote)
	c.Long = `A worker gets the role "any", and a gateway the role "voter". The node will hold the cluster's keys and
secrets, so promote only a machine that you trust. It must be running. Its daemon restarts, and its tasks keep running.

The command waits for the restart, and reports whether the node has become a voter or a standby. If it fails,
repeat it. "muster node demote" makes the node a worker again.`
	c.Example = `  muster node promote shop1 --dry-run
  muster node promote shop1`
	cli.AddDryRunFlag(c)
	cli.AddYesFlag(c)
	return c
}

func runPromote(c *cobra.Command, nodes *client.Client, args []string) error {
	p, err := sendPromotion(c.Context(), nodes, args[0], true)
	if err != nil {
		return err
	}
	if cli.IsDryRun(c) && !p.Complete {
		return output.Show(c, p, func(out *output.Printer) {
			for _, line := range describeConsequences(p) {
				out.Line("%s", line)
			}
			out.Line("Nothing was changed, because this is a dry run.")
		})
	}

	if p.Complete {
		output.Notef(c, "%s may already vote, so nothing was changed.", p.Name)
	} else {
		for _, line := range describeConsequences(p) {
			output.Notef(c, "%s", line)
		}
		if err := cli.Confirm(c, "Promote "+p.Name+"?"); err != nil {
			return err
		}
		if p, err = promote(c.Context(), nodes, p); err != nil {
			return err
		}
		if err := cli.RefreshAddresses(c); err != nil {
			output.Notef(c, "muster: warning: this login learns the address of %s only with the next command: %v", p.Name, err)
		}
	}
	return output.Show(c, p, func(out *output.Printer) { printPromotion(out, p) })
}

func sendPromotion(ctx context.Context, nodes *client.Client, node string, dryRun bool) (apitypes.Promotion, error) {
	path := membersPath + "/" + url.PathEscape(node) + "/promote"
	if dryRun {
		path += "?dryRun=true"
	}
	var p apitypes.Promotion
	err := nodes.SendJSON(ctx, http.MethodPost, path, nil, &p)
	return p, err
}

// promote promotes the node that the user has confirmed, and waits for the result.
func promote(ctx context.Context, nodes *client.Client, node apitypes.Promotion) (apitypes.Promotion, error) {
	var latest apitypes.Promotion
	// repeat sends a request until done returns true or the time is up. It outlasts an election and the node's restart.
	repeat := func(limit time.Duration, dryRun bool, done func() bool) error {
		return cli.Retry(ctx, limit, func() (again bool, err error) {
			if latest, err = sendPromotion(ctx, nodes, node.Peer, dryRun); err != nil {
				return cli.IsOutage(err), err
			}
			return !done(), nil
		})
	}
	if err := repeat(promotionTimeout, false, func() bool { return true }); err != nil {
		return latest, err
	}

	err := repeat(promotionTimeout, true, func() bool { return latest.Complete })
	if err == nil && latest.Complete {
		err = repeat(quorumTimeout, true, func() bool { return !latest.Changing })
	}
	if err != nil {
		return latest, fmt.Errorf("%s was promoted, but waiting for its restart failed: %w", node.Name, err)
	}
	if !latest.Complete {
		return latest, fmt.Errorf("%s has not restarted with the role %s: see `muster node logs %[1]s`, and repeat the "+
			"command", node.Name, node.Role)
	}
	return latest, nil
}

// describeConsequences returns separate lines, because output escapes the line breaks in an argument.
func describeConsequences(p apitypes.Promotion) []string {
	lines := []string{
		fmt.Sprintf("%s will get the role %s, and will hold the cluster's keys and all secrets.", p.Name, p.Role),
		"Root on that machine can then control the whole cluster. Its daemon will restart, and its tasks keep running.",
	}
	if p.Pool != pool.Default {
		lines = append(lines,
			fmt.Sprintf("It stays in the pool %s, whose tasks will share a machine with those keys.", p.Pool))
	}
	return lines
}

func printPromotion(out *output.Printer, p apitypes.Promotion) {
	switch p.Quorum {
	case apitypes.QuorumVoter:
		out.Line("%s is a voter.", p.Name)
	case apitypes.QuorumStandby:
		out.Line("%s is a standby, which has a copy of the replicated state but does not vote: %s.", p.Name, p.Reason)
	default:
		out.Line("%s is eligible to vote, but is neither a voter nor a standby: %s.", p.Name, p.Reason)
	}
	if len(p.APIs) > 0 {
		out.Line("It serves clients at %s.", strings.Join(p.APIs, ", "))
	} else {
		out.Line("It does not serve clients on other machines. Check its setting api: muster node show %s", p.Name)
	}
}
