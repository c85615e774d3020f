package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/config"
	"muster/p2p/identity"
)

func daemonCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "daemon", Short: "Run this node", GroupID: "node", Args: cobra.NoArgs,
		Long: `Runs this node until it is told to stop (SIGTERM or Ctrl-C). Tasks run on without
it; a daemon started again in the same directory finds them.

Each flag is a setting, too: in the configuration file with _ for -, and in the
environment, as MUSTER_MESH_PORT.`,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := settings.Read(c)
			if err != nil {
				return err
			}
			level, err := c.Flags().GetString("log-level")
			if err != nil {
				return err
			}
			err = runDaemon(c, cfg, level)
			if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
				return fmt.Errorf("%w: the daemon runs containers, and so must run as root", err)
			}
			return err
		},
	}
	settings.AddAllFlags(c)
	c.Flags().String("log-level", "info", "debug, info, warn or error")
	return c
}

func runDaemon(c *cobra.Command, cfg config.Config, level string) error {
	setTimerSlack(time.Millisecond, time.Millisecond)
	log, closeLog, err := openLog(cfg.LogFile, level)
	if err != nil {
		return err
	}
	defer closeLog()
	if _, err := node.Membership(cfg); errors.Is(err, identity.ErrNoIdentity) {
		return fmt.Errorf("%s is in no cluster yet: found one with `muster init%[2]s`, or join one with `muster join%[2]s TOKEN`", cfg.Dir, settings.SameNode(c))
	}
	unlock, err := lock.Dir(cfg.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	machine, closeMachine, err := machine.Open(cfg, log)
	if err != nil {
		return err
	}
	defer closeMachine()
	work := make(chan struct{}, 1)
	machine.Driver = wakingDriver{machine.Driver, work}
	go idleLoop(c.Context(), work)
	for {
		n, err := node.New(cfg, machine, log)
		if err != nil {
			return err
		}
		switch err := n.Run(c.Context()); {
		case errors.Is(err, node.ErrEpoch):
			log.Info("the node begins anew, in the cluster's new epoch")
		case errors.Is(err, node.ErrLost):
			log.Info("the node begins anew, without its log of the quorum")
		case errors.Is(err, node.ErrLeft):
			log.Info("the node has left its cluster, as it was told to")
			return nil
		default:
			return err
		}
	}
}
