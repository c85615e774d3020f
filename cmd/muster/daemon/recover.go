package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/consensus"
	"muster/node/config"
	"muster/node/membership/recovery"
)

func recoverCommand() *cobra.Command {
	var confirm string
	c := &cobra.Command{
		Use: "recover", Short: "Recover the cluster from this node after a permanent loss of quorum", Args: cobra.NoArgs,
		Example: `  muster cluster recover --confirm CLUSTER`,
		Long: `A cluster needs a majority of its voters. If a majority can come back, wait for it: no recovery is
needed. If it is permanently lost, choose one of the remaining voters or standbys. Its copy of the
replicated state becomes the cluster's state.

1. On each remaining voter and standby, stop the daemon and run "muster cluster recover". It shows the
node's term and index and which members respond, and changes nothing.

2. On the node with the highest term (and among those, the highest index), run:

    muster cluster recover --confirm CLUSTER

3. Start that node's daemon, and then the others. They join the new quorum automatically, as do old
voters that come back. Changes that only those old voters had are lost.

The command first contacts the other members, and refuses to recover if they have a leader or could
elect one together with this node. If the machines of most voters do not respond, they may still be
running behind a network partition. Check them, and then confirm that they are gone, at the prompt
or with --yes.

Afterwards, "muster cluster recovery" lists what is left to resolve.`,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, unlock, err := lockStoppedNode(c)
			if err != nil {
				return err
			}
			defer unlock()
			kept, err := recovery.ReadStoredState(cfg)
			if errors.Is(err, consensus.ErrDamaged) {
				return fmt.Errorf("%w: run this command on another voter or standby, or use `muster cluster snapshot restore`", err)
			}
			if errors.Is(err, consensus.ErrNoLog) {
				return fmt.Errorf("%s: %w: run this command on a former voter or standby, or use `muster cluster snapshot restore` on this node", cfg.Dir, err)
			}
			if err != nil {
				return err
			}
			if confirm != "" && confirm != kept.Cluster {
				return fmt.Errorf("--confirm %s does not match the cluster name %q", confirm, kept.Cluster)
			}
			others, err := recovery.SurveyPeers(c.Context(), cfg, kept)
			if err != nil {
				return err
			}
			verdict := others.CheckRecoverable(kept)
			if confirm == "" {
				return showKept(c, kept, others, verdict)
			}
			if err := confirmGone(c, kept.Cluster, verdict); err != nil {
				return err
			}
			epoch, err := recovery.Recover(cfg, kept)
			if err != nil {
				return err
			}
			return showEpoch(c, cfg, epoch)
		},
	}
	c.Flags().StringVar(&confirm, "confirm", "", "cluster name, to confirm that a majority of its voters is permanently lost")
	cli.AddYesFlag(c)
	settings.AddFlags(c, "dir")
	output.AddFlag(c)
	return c
}

// recoverRewound recovers the cluster from its only voter, which has stopped with rewind.ErrRewound.
func recoverRewound(cfg config.Config, log *slog.Logger) error {
	kept, err := recovery.ReadStoredState(cfg)
	if err != nil {
		return fmt.Errorf("read the outdated replicated state: %w", err)
	}
	epoch, err := recovery.Recover(cfg, kept)
	if err != nil {
		return fmt.Errorf("recover the outdated replicated state: %w", err)
	}
	log.Warn("restarting node after recovering its outdated state; see muster cluster recovery", "epoch", epoch)
	return nil
}

// confirmGone asks the operator to confirm that the unresponsive voters are gone for good, with --yes or at a prompt.
// It does so only if those voters are the sole obstacle to recovery. Otherwise it returns verdict unchanged.
func confirmGone(c *cobra.Command, cluster string, verdict error) error {
	if !errors.Is(verdict, recovery.ErrMaybeAlive) {
		return verdict
	}
	return cli.ConfirmByTyping(c, verdict.Error()+". Check that they are permanently gone.", "gone",
		fmt.Errorf("%w. If you have checked that they are permanently gone, add --yes: "+
			"muster cluster recover%s --confirm %s --yes", verdict, settings.NodeSelectionFlags(c), cluster))
}

// lockStoppedNode reads the settings and locks the node directory. It fails if the daemon is running.
func lockStoppedNode(c *cobra.Command) (config.Config, func(), error) {
	if err := delegateToUpgraded(c); err != nil {
		return config.Config{}, nil, err
	}
	cfg, err := settings.Read(c)
	if err != nil {
		return cfg, nil, err
	}
	unlock, err := lock.Dir(cfg.Dir)
	return cfg, unlock, err
}

// keptView is the output of `muster cluster recover` without --confirm.
type keptView struct {
	*recovery.StoredState
	Others recovery.PeerSurvey `json:"others"`
}

func showKept(c *cobra.Command, k *recovery.StoredState, others recovery.PeerSurvey, verdict error) error {
	return output.Show(c, keptView{k, others}, func(out *output.Printer) {
		out.Line("%s has the replicated state of cluster %q: term %d, index %d, epoch %d, %s.",
			k.Node, k.Cluster, k.Term, k.Index, k.Epoch, output.Count(k.Agents, "agent"))
		out.Line("Last known voters: %s. Standbys: %s.", orNone(k.Voters), orNone(k.Standbys))
		out.Line("Other voters that respond: %s. Daemon stopped: %s. Unresponsive: %s.", orNone(others.Answering), orNone(others.Stopped), orNone(others.Unresponsive))
		if len(others.Unplaced) > 0 {
			out.Line("Not contacted because their addresses are unknown: %s.", orNone(others.Unplaced))
		}
		out.Line("")
		out.Line("Nothing has been changed. If a majority of these voters can still come back, wait for them.")
		how := fmt.Sprintf("muster cluster recover%s --confirm %s", settings.NodeSelectionFlags(c), k.Cluster)
		switch {
		case errors.Is(verdict, recovery.ErrMaybeAlive):
			out.Line("%s.", capital(verdict.Error()))
			out.Line("Check those machines. If they are running, restore the network to them, and nothing is lost.")
			out.Line("If they are permanently gone and no other node has a higher term or index, run:  %s --yes", how)
		case verdict != nil:
			out.Line("%s.", capital(verdict.Error()))
		case len(k.Voters) == 1 && k.Voters[0] == k.Node:
			out.Line("This node is the only voter and becomes the leader when its daemon starts.")
			out.Line("There is nothing to recover, unless it was restored from an image or a copy. In that case, run:  %s", how)
		default:
			out.Line("Otherwise, if no other node has a higher term or index, run:  %s", how)
		}
	})
}

func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func orNone(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}

func showEpoch(c *cobra.Command, cfg config.Config, epoch uint64) error {
	return output.Show(c, map[string]any{"epoch": epoch, "dir": cfg.Dir}, func(out *output.Printer) {
		printEpoch(out, c, epoch)
	})
}

func printEpoch(out *output.Printer, c *cobra.Command, epoch uint64) {
	out.Line("Epoch %d begins with this node as the only voter. Start it, and then the others:  %s", epoch, settings.DaemonCommandLine(c))
}
