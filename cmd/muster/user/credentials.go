package user

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/contexts"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

func credentialsCommand() *cobra.Command {
	c := cli.Command("credentials [ISSUER]", "List who issued each token, kubeconfig and other form of access",
		cobra.MaximumNArgs(1), func(c *cobra.Command, nodes *client.Client, args []string) error {
			var list []users.Credential
			if err := nodes.GetJSON(c.Context(), users.CredentialsPath, &list); err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(c users.Credential) bool {
				return len(args) > 0 && users.PersonOf(cmp.Or(c.Issuer, "unknown")) != users.PersonOf(args[0])
			})
			return output.Show(c, list, func(out *output.Printer) { printCredentials(c, out, list) })
		})
	c.Long = `Use it to review what a person has issued, for example when they leave. With ISSUER, it lists only
their credentials.`
	c.Example = `  muster user credentials
  muster user credentials alice`
	return c
}

func printCredentials(cmd *cobra.Command, out *output.Printer, list []users.Credential) {
	var rows [][]string
	ownID := cli.TokenID(cmd)
	own := slices.IndexFunc(list, func(c users.Credential) bool { return c.Kind == users.APIToken && c.ID == ownID })
	for n, c := range list {
		if n == own { // the usual commands would lock the caller out
			c.Command = "muster user token replace"
		} else if own >= 0 && c.Kind == users.AdminUser && c.ID == list[own].Holder {
			c.Command = "(your own user)"
		}
		rows = append(rows, []string{
			string(c.Kind), c.ID, cmp.Or(c.Holder, "-"), cmp.Or(c.Issuer, "unknown"), expiry(c.Expires), c.Command,
		})
	}
	out.Table([]string{"KIND", "ID", "FOR", "ISSUER", "EXPIRES", "TO END THE ACCESS"}, rows)
	if slices.ContainsFunc(list, func(c users.Credential) bool { return c.Kind == users.Kubeconfig }) {
		out.Line("A kubeconfig cannot be revoked. Its command deletes the whole Kubernetes cluster.")
	}
}

func printReview(c *cobra.Command, out *output.Printer, r users.Review) {
	for _, c := range r.Revoked {
		out.Line("Revoked join token %s.", c.ID)
	}
	if r.InaccessibleVariableBytes > 0 {
		out.Line("\nThe user's own framework variables (%s) are now inaccessible, but were not deleted.",
			output.Count(r.InaccessibleVariableBytes, "byte"))
		out.Line("To read or delete them, a deployer needs the name and group that the user had when it stored them.")
	}
	if len(r.Kept) > 0 {
		heading := "These silences keep hiding alerts."
		if slices.ContainsFunc(r.Kept, func(c users.Credential) bool { return c.Kind != users.Silence }) {
			heading = "These stay valid, and their issuer may have a copy. " +
				"Users can run `muster user token replace`."
		}
		out.Line("\n%s", heading)
		printCredentials(c, out, r.Kept)
	}
	if len(r.FormerAdmins) > 0 {
		out.Line("\nLook for saved snapshots, exported keys and older kubeconfigs:")
		for _, name := range r.FormerAdmins {
			out.Line("  muster cluster audit --user %s", name)
		}
		out.Line("A snapshot gives full access until you run:  muster cluster ca rotate --overlap 0s")
		out.Line("Warning: all clients then need the new CA certificate, and nodes that are offline must join again.")
	}
}

func tokenReplaceCommand() *cobra.Command {
	c := cli.Command("replace", "Exchange your current API token for a new one", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) error {
			saved, err := contexts.Load()
			if err != nil {
				return err
			}
			var issued users.IssuedToken
			if err := nodes.SendJSON(c.Context(), http.MethodPost, users.OwnTokensPath, nil, &issued); err != nil {
				return err
			}
			if err := errors.Join(output.Show(c, issued, func(out *output.Printer) {
				output.Notef(c, "Token %s replaces %s, and is shown only once (expires: %s).",
					issued.ID, issued.Replaces, expiry(issued.Expires))
				out.Line("%s", issued.Token)
			}), replaceSavedToken(saved, issued)); err != nil {
				return err
			}
			if err := revokeReplaced(c, nodes, issued); err != nil {
				output.Notef(c, "muster: warning: the old token may stay valid for 10 minutes: %v", err)
			}
			return nil
		})
	c.Long = `Revokes the token that this command uses, prints a new one, and saves it in the contexts that had the old one.
The new token expires no later than the old one. If the command fails, repeat it within 10 minutes.`
	c.Example = `  muster user token replace`
	return c
}

// revokeReplaced authenticates with the new token, because the revocation aborts all requests with the old one.
func revokeReplaced(c *cobra.Command, nodes *client.Client, issued users.IssuedToken) error {
	renewed, err := cli.ReconnectWithToken(c, nodes, issued.Token)
	if err != nil {
		return err
	}
	defer renewed.Close()
	return renewed.SendJSON(c.Context(), http.MethodDelete, users.OwnTokensPath+"/"+issued.Replaces, nil, nil)
}

// replaceSavedToken writes the contexts file only if saved, its earlier contents, has the old token.
func replaceSavedToken(saved contexts.File, issued users.IssuedToken) error {
	hasOldToken := func(c contexts.Context) bool { return users.TokenID(c.Token) == issued.Replaces }
	if !slices.ContainsFunc(slices.Collect(maps.Values(saved.Contexts)), hasOldToken) {
		return nil
	}
	err := contexts.Update(func(f *contexts.File) error {
		for name, context := range f.Contexts {
			if hasOldToken(context) {
				context.Token = issued.Token
				f.Contexts[name] = context
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("save the new token: %w: pass it to `muster login`", err)
	}
	return nil
}

func tokenPolicyCommand() *cobra.Command {
	var p users.TokenPolicy
	c := cli.Command("policy", "Show or set the maximum lifetime of new tokens and kubeconfigs", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) (err error) {
			if c.Flags().Changed("max-ttl") {
				err = nodes.SendJSON(c.Context(), http.MethodPut, users.TokenPolicyPath, p, nil)
			} else {
				err = nodes.GetJSON(c.Context(), users.TokenPolicyPath, &p)
			}
			var list []users.Credential
			if err == nil {
				err = nodes.GetJSON(c.Context(), users.CredentialsPath, &list)
			}
			if err != nil {
				return err
			}
			return output.Show(c, p, func(out *output.Printer) { printTokenPolicy(c, out, p.MaxTTL(), list) })
		})
	c.Long = `Without --max-ttl, it prints the limit. The limit also applies to new join tokens. Existing
credentials keep their lifetime.`
	c.Example = `  muster user token policy --max-ttl 90d`
	c.Flags().Var((*seconds)(&p.MaxTTLSeconds), "max-ttl", "longest lifetime, such as 90d; 0 means no limit")
	return c
}

func printTokenPolicy(c *cobra.Command, out *output.Printer, longest time.Duration, list []users.Credential) {
	if longest == 0 {
		out.Line("There is no maximum lifetime.")
		return
	}
	out.Line("New API tokens, join tokens and kubeconfigs last at most %v.", longest)
	list = slices.DeleteFunc(list, func(c users.Credential) bool {
		limited := c.Kind == users.APIToken || c.Kind == users.JoinToken || c.Kind == users.Kubeconfig
		return !limited || !c.Expires.IsZero() && time.Until(c.Expires) <= longest
	})
	if len(list) > 0 {
		out.Line("\nThese existing ones last longer:")
		printCredentials(c, out, list)
	}
}
