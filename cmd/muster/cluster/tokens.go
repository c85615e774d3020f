package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/offers/extension/pool"
)

const (
	tokensPath  = "/muster/v1/tokens"
	membersPath = "/muster/v1/members"
)

func tokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Create, list and revoke join tokens"}
	c.AddCommand(tokenCreateCommand(), tokenListCommand(), tokenRevokeCommand())
	return c
}

func tokenCreateCommand() *cobra.Command {
	ttl, removeAfter := time.Hour, 5*time.Minute
	var temporary bool
	var uses uint32
	var role, nodePool string
	var labels map[string]string
	c := cli.Command("create", "Create a join token", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		var t apitypes.TokenView
		order := apitypes.TokenRequest{Role: role, Uses: uses, TTL: ttl.Seconds(), Pool: nodePool, Labels: labels}
		switch {
		case temporary && removeAfter > 0:
			order.RemoveAfter = removeAfter.Seconds()
		case c.Flags().Changed("remove-after"):
			return errors.New("--remove-after needs --temporary and a positive duration")
		}
		if err := nodes.SendJSON(c.Context(), http.MethodPost, tokensPath, order, &t); err != nil {
			return err
		}
		return output.Show(c, t, func(out *output.Printer) {
			out.Line("%s", t.Token)
			out.Line("")
			out.Line("The token is shown only once. To add a node, run there as root:  muster join --start TOKEN")
			out.Line("Token %s, for nodes that may %s; usable %s.", t.ID, roleWords[t.Role], tokenBounds(t))
			if temporary {
				out.Line("They get no volumes, and are removed %v after they disappear.", removeAfter)
			} else if !c.Flags().Changed("role") {
				out.Line("For nodes that may also vote, create a token with --role any.")
			}
			if t.Pool != "" {
				out.Line("They join the pool %s, and run only work that names it.", t.Pool)
			}
		})
	})
	c.Example = `  muster token create
  muster token create --pool shops --uses 10 --ttl 24h
  muster token create --role any --uses 2`
	c.Long = `Creates a token that lets nodes join the cluster. The token is shown only once; the cluster stores
only its hash.

The nodes join as workers. To add nodes that may vote, pass --role any or --role voter. Such a node may
receive all of the cluster's keys and secrets.

Anyone who has the token can join, so keep --ttl and --uses small.`
	c.Flags().Var((*setting.DurationFlag)(&ttl), "ttl", "how long the token is valid; 0 means no expiry")
	c.Flags().Uint32Var(&uses, "uses", 1, "number of nodes that can join with the token; 0 means unlimited")
	c.Flags().StringVar(&role, "role", "worker",
		"role of the joining nodes: worker (runs tasks), voter (may vote), any (both) or gateway (neither)")
	cli.AddSingleFlag(c, &nodePool, "pool", "node pool of the joining nodes (default: the pool default)")
	c.Flags().StringToStringVar(&labels, "label", nil, "trusted label of the joining nodes, as `KEY=VALUE` (repeatable)")
	c.Flags().BoolVar(&temporary, "temporary", false, "the nodes are workers without volumes, and are removed after they disappear")
	c.Flags().Var((*setting.DurationFlag)(&removeAfter), "remove-after", "how long a temporary node may be unresponsive")
	_ = c.RegisterFlagCompletionFunc("role", cobra.FixedCompletions([]string{"any", "voter", "worker", "gateway"}, cobra.ShellCompDirectiveNoFileComp)) // cannot fail: the flag is defined above
	return c
}

var roleWords = map[string]string{
	"any": "vote and run tasks", "voter": "vote but not run tasks", "worker": "run tasks but not vote", "gateway": "only serve clients",
}

// tokenBounds describes a token's remaining uses and its expiry.
func tokenBounds(t apitypes.TokenView) string {
	text := "any number of times"
	if t.Uses != nil {
		text = strconv.Itoa(int(*t.Uses)) + " more times"
		if *t.Uses == 1 {
			text = "once"
		}
	}
	if !t.Expires.IsZero() {
		return text + " until " + t.Expires.Local().Format(time.DateTime)
	}
	return text + ", with no expiry"
}

func tokenListCommand() *cobra.Command {
	c := cli.Command("list", "List valid join tokens, without their secrets", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		return cli.Show(c, nodes, tokensPath, func(out *output.Printer, list []apitypes.TokenView) {
			var rows [][]string
			anyUnreachable := false
			for _, t := range list {
				made := "with the cluster"
				if !t.Created.IsZero() {
					made = output.Since(t.Created) + " ago"
				}
				usable := tokenBounds(t) + withPrefix(", to replace ", t.Replaces)
				if t.RemoveAfter > 0 {
					usable += ", for temporary nodes"
				}
				if t.Unreachable {
					usable, anyUnreachable = "no: its addresses are outdated", true
				}
				rows = append(rows, []string{
					t.ID, t.Role, usable, made, cmp.Or(t.Pool, pool.Default), formatLabels(t.Labels), cmp.Or(t.Issuer, "unknown"),
				})
			}
			out.Table([]string{"TOKEN", "ROLE", "USABLE", "CREATED", "POOL", "LABELS", "ISSUER"}, rows)
			if len(rows) == 0 {
				out.Line("\nThere are no valid tokens. To create one, run:  muster token create")
			}
			if anyUnreachable {
				out.Line("\nA token with outdated addresses cannot find the cluster, but its secret is still valid.")
				out.Line("Revoke it with `muster token rm TOKEN`, and replace it with `muster token create`.")
			}
		})
	})
	c.Long = `Shows the role, pool, labels and issuer of each token, and for how long it can be used.`
	c.Example = `  muster token list`
	return c
}

func tokenRevokeCommand() *cobra.Command {
	c := cli.Command("rm ID", "Revoke a join token; nodes that joined with it remain members", cli.ExactlyOneArg("ID"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		err := nodes.SendJSON(c.Context(), http.MethodDelete, tokensPath+"/"+url.PathEscape(args[0]), nil, nil)
		if cli.HasStatus(err, http.StatusNotFound) {
			return fmt.Errorf("token %q not found or no longer valid: see `muster token list`", args[0])
		}
		if err != nil {
			return err
		}
		return output.Result(c, map[string]string{"revoked": args[0]},
			"Token %s is revoked and can no longer be used to join.", args[0])
	})
	c.Long = `No further node can join with the token. "muster token list" prints the IDs. To remove a node that
has joined, use "muster node rm".`
	c.Example = `  muster token rm ID`
	return c
}
