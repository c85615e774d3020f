package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/doctor/subprocess"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/settings"
	"muster/node"
	"muster/node/datadir"
	"muster/node/fleet/daemonlog"
	"muster/node/fleet/restart"
	"muster/node/fleet/trial"
	"muster/node/network"
	"muster/node/rewind"
	"muster/p2p/identity"
)

func daemonCommand() *cobra.Command {
	var validate bool
	c := &cobra.Command{
		Use: "daemon", Short: "Run the daemon on this node", Args: cobra.NoArgs,
		Example: `  muster daemon
  muster daemon --config /etc/muster/muster.yaml --validate`,
		Long: `Runs the node's daemon until it receives SIGTERM or Ctrl-C. Tasks keep running when the daemon
stops, and a daemon restarted with the same directory recovers them.

Settings can be given as flags, in the configuration file or in the environment. For example,
--mesh-port is mesh_port in the file and MUSTER_MESH_PORT in the environment.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if validate {
				return validateSettings(c)
			}
			err := runRestartable(c, runDaemon)
			if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
				return fmt.Errorf("%w: the daemon must run as root to start containers", err)
			}
			return err
		},
	}
	settings.AddAllFlags(c)
	c.Flags().String("log-level", "info", "log level: debug, info, warn or error")
	c.Flags().BoolVar(&validate, "validate", false, "check the settings and exit")
	return c
}

func runDaemon(c *cobra.Command, trials *trial.Daemon) error {
	if err := joinUnattended(c); err != nil || c.Context().Err() != nil {
		return err
	}
	cfg, sources, err := readDaemonSettings(c, trials)
	if err != nil {
		return err
	}
	level, err := c.Flags().GetString("log-level")
	if err != nil {
		return err
	}
	overloaded := tuneForStartup()
	logCopy := daemonlog.New(cfg.Dir)
	log, closeLog, err := openLog(cfg.LogFile, level, logCopy)
	if err != nil {
		return err
	}
	defer closeLog()
	member, err := node.Membership(cfg)
	if errors.Is(err, identity.ErrNoIdentity) {
		return fmt.Errorf("%s does not belong to a cluster yet: create one with `muster init%[2]s`, or join one with `muster join%[2]s TOKEN`", cfg.Dir, settings.NodeSelectionFlags(c))
	}
	unlock, err := lock.Dir(cfg.Dir)
	if err != nil {
		return err
	}
	defer unlock()
	// A secured cluster always has an admin.
	if _, err := os.Stat(cfg.UsersFile()); err != nil && cfg.RequireAuth && cfg.Secrets == "" && !member.Secured {
		log.Warn("the API requires credentials, but this node knows no users yet; " +
			"if the cluster has none, run `muster user add NAME --role admin` as root")
	}
	if err := network.ReleaseDaemonPorts(c.Context(), cfg); err != nil {
		log.Warn("failed to release the daemon's ports", "err", err)
	}
	if !trials.OnTrial() {
		if err := replaceBusyStoredPort(&cfg, sources, log); err != nil {
			return err
		}
	}
	wantedAPI := cfg.API
	if err := replaceBusyAPI(&cfg, sources.Settings, trials.OnTrial(), log); err != nil {
		return err
	}
	allowMissingGPUs := !trials.OnTrial() && isStored(sources.Settings, "resources")
	machine, closeMachine, err := machine.Open(cfg, allowMissingGPUs, log)
	if err != nil {
		return err
	}
	defer closeMachine()
	markMissingGPUs(sources.Settings, machine.MissingGPUs)
	machine.Trial, machine.Settings = trials, sources
	if lost := datadir.LostRecords(cfg.Dir); lost != nil {
		machine.Suspended, machine.LostSettings = lost, datadir.LostSettings(cfg.Dir)
	}
	machine.Reboot = restart.RunReboot
	if trials != nil {
		machine.RestartPromoted = func() error { return restartPromoted(cfg, trials) }
	}
	machine.DaemonLog = logCopy
	machine.Doctor = func(ctx context.Context) ([]byte, error) { return subprocess.Run(ctx, cfg) }
	machine.TestContainers = newContainerTest(cfg, sources)
	systemd := newWatchdog(trials.OnTrial(), log)
	work := make(chan struct{}, 1)
	machine.Driver = wakingDriver{machine.Driver, work}
	go idleLoop(c.Context(), work, overloaded)
	for {
		n, err := node.New(cfg, machine, log)
		if err != nil {
			return err
		}
		stopWatchdog := systemd.start(c.Context(), n.Ping)
		err = n.Run(c.Context())
		stopWatchdog()
		switch {
		case errors.Is(err, node.ErrNewEpoch):
			log.Info("restarting node in the cluster's new epoch")
		case errors.Is(err, rewind.ErrRewound):
			if err := recoverRewound(cfg, log); err != nil {
				log.Error("node stopped", "err", err)
				return err
			}
		case errors.Is(err, node.ErrRaftLogLost):
			log.Info("restarting node without its Raft log")
		case errors.Is(err, node.ErrDemoted):
			log.Info("restarting node without the replicated state, because it was demoted")
		case errors.Is(err, node.ErrLeftCluster):
			log.Info("node left the cluster on request")
			return nil
		case err != nil:
			log.Error("node stopped", "err", err) // for `muster node logs`
			return err
		default:
			return nil
		}
		if restartForNewAPI(c, trials, wantedAPI, log) {
			<-c.Context().Done()
			return nil
		}
	}
}
