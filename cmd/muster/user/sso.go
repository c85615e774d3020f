package user

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users/sso"
)

func ssoCommand() *cobra.Command {
	removeRule := ssoRemoveCommand("rm PROVIDER RULE", "rule", cobra.ExactArgs(2))
	removeRule.Long = `The users who logged in through the rule lose their access. The provider and its other rules stay.`
	removeRule.Example = `  muster user sso rule rm corp ops`

	removeProvider := ssoRemoveCommand("rm PROVIDER", "provider", cli.ExactlyOneArg("PROVIDER"))
	removeProvider.Long = `Also removes its rules, and the users who logged in through it.`
	removeProvider.Example = `  muster user sso rm corp`

	rule := &cobra.Command{Use: "rule", Short: "Map a provider's claims to roles and groups"}
	rule.AddCommand(ruleSetCommand(), removeRule)
	c := &cobra.Command{Use: "sso", Short: "Manage single sign-on with OpenID Connect"}
	c.AddCommand(providerSetCommand(), providerListCommand(), rule, removeProvider)
	return c
}

// ssoPath returns the path for the arguments PROVIDER or PROVIDER RULE.
func ssoPath(args []string) string {
	path := sso.Path + "/" + url.PathEscape(args[0])
	if len(args) > 1 {
		path += "/rules/" + url.PathEscape(args[1])
	}
	return path
}

func providerSetCommand() *cobra.Command {
	var s sso.Settings
	var secretFile, caFile string
	c := cli.Command("set PROVIDER", "Add or change a provider", cli.ExactlyOneArg("PROVIDER"),
		func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
			if s.ClientSecret, err = readText(c, secretFile); err != nil {
				return err
			}
			if s.CA, err = readText(c, caFile); err != nil {
				return err
			}
			return cli.Send(c, nodes, http.MethodPatch, ssoPath(args), changedSettings(c, s), func(out *output.Printer, p sso.Provider) {
				out.Line("Saved provider %s.", p.Name)
				if len(p.Rules) == 0 {
					out.Line("Logins need a rule: add one with `muster user sso rule set PROVIDER RULE`.")
				} else if c.Flags().Changed("name-claim") {
					out.Line("Users who have already logged in keep their names: see `muster user list`.")
				}
			})
		})
	c.Long = `Stores an OpenID Connect provider. For an existing one, it changes only the settings whose flags you
pass. Nobody can log in until the provider has a rule: see "muster user sso rule set".`
	c.Example = `  muster user sso set corp --issuer https://id.example.com --client-id muster --client-secret-file secret.txt
  muster user sso set github --ci --issuer https://token.actions.githubusercontent.com --client-id muster-prod`
	f := c.Flags()
	f.StringVar(&s.Issuer, "issuer", "", "the provider's issuer URL")
	f.StringVar(&s.ClientID, "client-id", "", "the cluster's client ID; with --ci, the audience that jobs request")
	f.StringVar(&secretFile, "client-secret-file", "", "file with the client secret, or - for standard input")
	f.StringVar(&caFile, "issuer-ca", "", "CA certificate file for the provider (default: the leader's system CAs)")
	f.BoolVar(&s.CI, "ci", false, "accept the ID tokens of CI jobs instead of logins with a browser")
	f.StringSliceVar(&s.Scopes, "scopes", nil, "scopes to request besides openid, email and profile")
	f.StringVar(&s.NameClaim, "name-claim", "", "the claim that names a user (default email)")
	f.Var((*seconds)(&s.TTLSeconds), "ttl", "how long a login lasts, up to 24h (default 8h, or 1h with --ci)")
	return c
}

// changedSettings returns the JSON fields whose flags were given.
func changedSettings(c *cobra.Command, s sso.Settings) map[string]any {
	patch := map[string]any{}
	add := func(flag, field string, value any) {
		if c.Flags().Changed(flag) {
			patch[field] = value
		}
	}
	add("issuer", "issuer", s.Issuer)
	add("client-id", "clientId", s.ClientID)
	add("client-secret-file", "clientSecret", s.ClientSecret)
	add("issuer-ca", "ca", s.CA)
	add("ci", "ci", s.CI)
	add("scopes", "scopes", s.Scopes)
	add("name-claim", "nameClaim", s.NameClaim)
	add("ttl", "ttlSeconds", s.TTLSeconds)
	return patch
}

// readText returns the trimmed contents of a file, of standard input for "-", or nothing for "".
func readText(c *cobra.Command, file string) (_ string, err error) {
	var data []byte
	if file == "-" {
		data, err = io.ReadAll(c.InOrStdin())
	} else if file != "" {
		data, err = os.ReadFile(file)
	}
	return strings.TrimSpace(string(data)), err
}

func providerListCommand() *cobra.Command {
	c := cli.QueryCommand("list", "List the providers and their rules", func(c *cobra.Command, nodes *client.Client) error {
		return cli.Show(c, nodes, sso.Path, func(out *output.Printer, list []sso.Provider) {
			var providers, rules [][]string
			for _, p := range list {
				kind := "browser"
				if p.CI {
					kind = "CI"
				}
				providers = append(providers, []string{p.Name, kind, p.Issuer, p.ClientID, p.TTL().String()})
				for _, name := range p.RuleNames() {
					r := p.Rules[name]
					warnAboutRule(c, p.Name, name, r.Warning(p.Settings))
					claims := strings.Join(r.Conditions(), " ")
					rules = append(rules, []string{p.Name, name, string(r.Role), cmp.Or(r.Group, "-"), claims})
				}
			}
			out.Table([]string{"PROVIDER", "LOGIN", "ISSUER", "CLIENT ID", "TTL"}, providers)
			if len(rules) > 0 {
				out.Line("")
				out.Table([]string{"PROVIDER", "RULE", "ROLE", "GROUP", "CLAIMS"}, rules)
			}
		})
	})
	c.Long = `Prints the issuer and client ID of each provider, and the claims, role and group of each rule.`
	c.Example = `  muster user sso list`
	return c
}

func warnAboutRule(c *cobra.Command, provider, rule, warning string) {
	if warning != "" {
		output.Notef(c, "muster: warning: rule %s of provider %s: %s", rule, provider, warning)
	}
}

func ruleSetCommand() *cobra.Command {
	var r sso.Rule
	var conditions []string
	c := cli.Command("set PROVIDER RULE", "Add or replace a rule; a change revokes its tokens", cobra.ExactArgs(2),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if c.Flags().Changed("group") && r.Group == "" {
				return errEmptyGroup
			}
			r.Claims, r.Group = map[string]string{}, canonicalGroup(r.Group)
			for _, condition := range conditions {
				name, value, _ := strings.Cut(condition, "=")
				if _, repeated := r.Claims[name]; repeated {
					return fmt.Errorf("--claim %s is given twice: use one rule for each value", name)
				}
				r.Claims[name] = value
			}
			if err := approveIsolation(c, nodes, r.Grant); err != nil {
				return err
			}
			var saved sso.SavedRule
			if err := nodes.SendJSON(c.Context(), http.MethodPut, ssoPath(args), r, &saved); err != nil {
				return err
			}
			warnAboutRule(c, args[0], args[1], saved.Warning)
			return output.Result(c, r, "Saved rule %s (%s).", args[1], r.Grant)
		})
	c.Long = `A rule gives a role to the logins whose token has all of its claims. If several rules match, the
highest role applies.`
	c.Example = `  muster user sso rule set corp ops --claim groups=ops --role admin
  muster user sso rule set github shop --claim repository=acme/shop --role deployer --group /shop`
	c.Flags().StringArrayVar(&conditions, "claim", nil, "required CLAIM=VALUE, in which one * matches any text; repeatable")
	addGrantFlags(c, &r.Grant)
	return cli.MarkDestructive(c)
}

func ssoRemoveCommand(use, noun string, args cobra.PositionalArgs) *cobra.Command {
	return cli.Command(use, "Remove a "+noun+" and revoke its tokens", args,
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			result := removal{Removed: args[len(args)-1]}
			if err := nodes.SendJSON(c.Context(), http.MethodDelete, ssoPath(args), nil, &result.Review); err != nil {
				return err
			}
			return output.Show(c, result, func(out *output.Printer) {
				out.Line("Removed %s %s, its users and their tokens.", noun, result.Removed)
				printReview(c, out, result.Review)
			})
		})
}
