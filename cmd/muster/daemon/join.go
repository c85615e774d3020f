package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/config"
	"muster/offers/registry"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
)

const savedSettingsHelp = `A new member saves the settings given as flags, except --dir, in identity/settings.json in its data
directory. The daemon uses them unless its flags, environment or configuration file override them.`

func joinCommand() *cobra.Command {
	var switching, start bool
	c := &cobra.Command{
		Use: "join TOKEN", Short: "Join this node to an existing cluster", Args: cli.AtLeastOneArg("TOKEN"),
		Example: `  muster join --start TOKEN`,
		Long: `Joins this node to a cluster, using a token from "muster init" or "muster token create". It contacts
the members listed in the token and those found on the local network. At least one member must be
running, and reachable on port 5055. This node can be behind NAT, without port forwarding.
Without systemd, omit --start and run "muster daemon".

--role limits the node's certificate, whatever the token allows. To let the node vote later, an admin
runs "muster node promote".

If the node is already a member, the command reads the current addresses of the other members from the
token. Use this if they all changed addresses while the node was offline. It also saves --http-proxy,
--no-mdns and the --advertise flags, and rejects other flags that would change a member's settings.
A node that was removed joins as a new member.

` + savedSettingsHelp,
		RunE: func(c *cobra.Command, args []string) error {
			if start {
				if err := checkService(c); err != nil {
					return err
				}
			}
			reader, err := settings.NewReader(c)
			if err != nil {
				return err
			}
			cfg, err := reader.Read()
			if err != nil {
				return err
			}
			if switching {
				effect := "stop the tasks of the node in " + cfg.Dir + " and delete its state and keys, if it is in another cluster"
				if err := cli.ApproveEffects(c, effect); err != nil {
					return err
				}
			}

			token := strings.Join(strings.Fields(strings.Join(args, "")), "") // a pasted token may contain line breaks
			if err := joinOrRefresh(c, &cfg, token, switching); err != nil {
				return suggestSudo(err)
			}
			if cfg, err = reader.Read(); err != nil { // the defaults depend on the membership
				return err
			}
			defer reportMachineProblems(c, cfg)
			if !config.IsLoopback(cfg.API) {
				output.Notef(c, "It serves clients on other machines. %s", portAdvice(cfg))
			}
			if !start {
				return nil
			}
			return startService(c, cfg)
		},
	}
	settings.AddFlags(c, slices.Concat([]string{"dir"}, newMemberSettings, networkSettings)...)
	c.Flags().BoolVar(&switching, "switch-cluster", false,
		"give up another cluster: stop its tasks and delete its state and keys, but keep the volumes")
	addStartFlag(c, &start)
	output.AddFlag(c)
	return cli.MarkDestructiveWith(c, "switch-cluster")
}

// joinOrRefresh joins a cluster, or updates the peer addresses of a member, and prints the result.
func joinOrRefresh(c *cobra.Command, cfg *config.Config, token string, switching bool) error {
	saved, err := settings.ToSave(c, *cfg)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "joining the cluster …")
	joined, err := joinAndSave(c, cfg, token, saved)
	if errors.Is(err, identity.ErrHasIdentity) {
		switch err = refreshAddresses(c, *cfg, token); {
		case errors.Is(err, identity.ErrOtherCluster) && switching:
			joined, err = switchCluster(c, cfg, token, saved)
		case errors.Is(err, identity.ErrOtherCluster):
			return fmt.Errorf("%w; if that cluster is lost for good, add --switch-cluster", err)
		case !errors.Is(err, host.ErrRemoved):
			return err
		}
	}
	if errors.Is(err, host.ErrRemoved) {
		joined, err = joinWithNewIdentity(c, cfg, token, saved)
	}
	if errors.Is(err, identity.ErrTokenRefused) {
		return fmt.Errorf("%w; if you need a new token, run `muster token create` on a member, "+
			"with --role any if this node is to vote", err)
	}
	if err != nil {
		return err
	}
	warnAboutNamesakes(c, cfg.Name, joined.Namesakes)
	member, err := node.Membership(*cfg)
	if err != nil {
		return err
	}
	warnAboutRole(c, *cfg, member)
	if needsTLSNameLabel(cfg.Name, member.Role) {
		output.Notef(c, "In a secured cluster, HTTPS clients can reach this node by its name only if it has a label. "+
			"Run this as an admin, and then start or restart its daemon:\n  muster node set %s --label tls-name=%[1]s", cfg.Name)
	}
	return output.Show(c, map[string]string{"dir": cfg.Dir, "name": cfg.Name, "role": member.Role}, func(out *output.Printer) {
		out.Line("%s has joined.%s", cfg.Name, startAdvice(c))
		if registry.MayVote(member.Role) {
			out.Line("This node may vote, so it may receive all of the cluster's keys and secrets. " +
				"Join less trusted machines with --role worker.")
		}
	})
}

// startAdvice returns a sentence on how to start the daemon, or "" if the command starts it.
func startAdvice(c *cobra.Command) string {
	if c.Flag("start").Value.String() == "true" {
		return ""
	}
	return " Start it:  " + startCommandLine(c, false)
}

// needsTLSNameLabel reports whether a secured cluster omits a member's own name from its certificate by default.
func needsTLSNameLabel(name, role string) bool {
	return !registry.MayVote(role) && strings.Contains(name, ".") && net.ParseIP(name) == nil
}

// joinAndSave joins a cluster and saves the settings for the daemon. If the token is for a replacement, it changes cfg to
// the name and hostname of the replaced member.
func joinAndSave(c *cobra.Command, cfg *config.Config, token string, saved settings.Saved) (node.Joined, error) {
	next := *cfg
	if t, err := identity.ParseToken(token); err == nil && t.Name != "" { // the join reports an invalid token
		if err := errors.Join(saved.Require(c, "name", t.Name), saved.Require(c, "hostname", t.Hostname)); err != nil {
			return node.Joined{}, fmt.Errorf("the token is for the replacement of %s: %w", t.Name, err)
		}
		next.Name, next.Hostname = t.Name, t.Hostname
	}
	return node.JoinAndSave(c.Context(), next, token, func(joined node.Joined) error {
		if joined.ViaProxy && cfg.HTTPProxy == "" {
			saved.AddProxy()
			output.Notef(c, "joined through $HTTPS_PROXY, which is saved for the daemon as the setting http_proxy")
		}
		*cfg = next
		return saved.Write(next)
	})
}

// warnAboutNamesakes warns if another member has the same name as this node, which usually means that this machine was
// reinstalled.
func warnAboutNamesakes(c *cobra.Command, name string, namesakes []join.NameConflict) {
	for _, n := range namesakes {
		state := "an unresponsive member"
		if n.Alive {
			state = "another member"
		}
		output.Notef(c, "muster: warning: %s is also named %q, so commands cannot select either node by name.\n"+
			"If that member is an earlier installation of this machine, remove it: muster node rm %s", state, name, n.Peer)
	}
}

// joinWithNewIdentity joins a removed node as a new member, because its old key is permanently rejected.
func joinWithNewIdentity(c *cobra.Command, cfg *config.Config, token string, saved settings.Saved) (node.Joined, error) {
	unlock, err := lock.Dir(cfg.Dir)
	if err != nil {
		return node.Joined{}, err
	}
	defer unlock()
	if err := node.DeleteIdentity(*cfg); err != nil {
		return node.Joined{}, err
	}
	return joinAndSave(c, cfg, token, saved)
}

// refreshAddresses uses a join token to update the peer addresses of a node that is already a member.
func refreshAddresses(c *cobra.Command, cfg config.Config, token string) error {
	member, err := node.Membership(cfg)
	if err != nil {
		return err
	}
	// The flags do apply if the node turns out to be removed or in another cluster, so this error must wait.
	flagsErr := checkMemberFlags(c, cfg, member)
	unlock, err := lock.Dir(cfg.Dir)
	if err != nil {
		return errors.Join(flagsErr, fmt.Errorf("%s is already a member of a cluster, and its member addresses can be "+
			"updated only while its daemon is stopped: %w", cfg.Dir, err))
	}
	defer unlock()
	found, err := node.RediscoverMembers(c.Context(), cfg, token)
	if errors.Is(err, identity.ErrOtherCluster) || errors.Is(err, identity.ErrBadToken) {
		return fmt.Errorf("%s is already a member of a cluster: start it with `%s` (%w)", cfg.Dir, settings.DaemonCommandLine(c), err)
	}
	if err != nil {
		return err
	}
	if flagsErr != nil {
		return flagsErr
	}
	if err := settings.UpdateSaved(c, cfg, networkSettings); err != nil {
		return err
	}
	warnAboutRole(c, cfg, member)
	return output.Show(c, map[string]any{"dir": cfg.Dir, "name": cfg.Name, "met": found}, func(out *output.Printer) {
		out.Line("%s is already a member, and reached %s at the token's addresses.%s",
			cfg.Name, output.Count(found, "other member"), startAdvice(c))
	})
}
