package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/lock"
	"muster/cmd/muster/machine"
	"muster/cmd/muster/output"
	"muster/node"
	"muster/node/config"
	"muster/node/peers"
	"muster/p2p/identity"
)

func (n *devNode) fetchNodes(ctx context.Context) (peers.NodesView, error) {
	var view peers.NodesView
	c, err := connectAsRoot(n.cfg)
	if err != nil {
		return view, err
	}
	defer c.Close()
	return view, c.GetJSON(ctx, "/muster/v1/nodes", &view)
}

const (
	devMax   = 64               // maximum number of nodes
	devStart = 30 * time.Second // timeout for electing a leader
	devStop  = 10 * time.Second // time a daemon has to exit before it is killed
	devPoll  = 20 * time.Millisecond
	logTail  = 2048 // bytes of a daemon's log shown when it fails
)

func devCommand() *cobra.Command {
	var nodes int
	var dir string
	var force bool
	c := &cobra.Command{
		Use: "dev", Short: "Run a development cluster on this machine", Args: cobra.NoArgs,
		Example: `  muster dev
  muster dev --nodes 5 --dir /var/tmp/muster-dev`,
		Long: `Starts a development cluster of daemons on 127.0.0.1, 127.0.0.2, … with the default ports. Ctrl-C
stops the daemons and their tasks.

The cluster needs no login. It serves only root and the user who started it, also through sudo.

With --dir, the cluster's state is kept in that directory and reused on the next run. Otherwise a
temporary directory is used.

Tasks need root. In a terminal, the command fails if this machine cannot run them. In a script, or with
--force, it prints a warning and starts a cluster that only serves the API.

The first node provides service names and virtual IPs for the tasks of all nodes. Only that node
enforces allowFrom and runs Compose projects.

The daemons do not inherit MUSTER_… environment variables. To try a setting, stop one daemon and
restart it with its muster.yaml and an extra flag. The command for this is printed at startup.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if nodes < 1 || nodes > devMax {
				return fmt.Errorf("invalid --nodes %d: must be between 1 and %d", nodes, devMax)
			}
			if err := checkDevRequirements(config.Config{}, isInteractive() && !force); err != nil {
				return err
			}
			return runDev(c, dir, nodes)
		},
	}
	c.Flags().IntVar(&nodes, "nodes", 3, "number of nodes")
	c.Flags().StringVar(&dir, "dir", "", "directory for the cluster's state (default: a temporary directory)")
	c.Flags().BoolVar(&force, "force", false, "start even if this machine cannot run tasks")
	output.AddFlag(c)
	return c
}

// devNode is one daemon of a development cluster.
type devNode struct {
	cfg      config.Config
	settings map[string]string // content of the configuration file
	file     string            // path of the configuration file
	cmd      *exec.Cmd
	exited   chan struct{} // closed when the process has exited
	err      error         // exit error; valid once exited is closed
}

func runDev(c *cobra.Command, dir string, count int) (err error) {
	ctx, out := c.Context(), c.OutOrStdout()
	if output.WantsJSON(c) {
		out = c.ErrOrStderr()
	}
	// Pdeathsig fires when the thread that started a child exits, so keep this goroutine on one thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if dir == "" {
		if dir, err = os.MkdirTemp("", "muster-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	cluster := make([]*devNode, count)
	for i := range cluster {
		if cluster[i], err = newDevNode(dir, i+1, c.Root().Version); err != nil {
			return err
		}
	}
	for _, n := range cluster {
		if err := n.checkPorts(); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, stopDev(out, cluster)) }()
	fmt.Fprintf(out, "starting a %d-node cluster in %s …\n", count, dir)
	if err := cluster[0].enableClusterNetwork(out); err != nil {
		return err
	}
	if err := startDev(ctx, cluster); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, devStart)
	defer cancel()
	leader, err := awaitQuorum(waiting, cluster)
	if err != nil {
		return err
	}
	if err := showDev(c, cluster, leader); err != nil {
		return err
	}
	reportDevProblems(c, cluster[0])
	return watchDev(ctx, out, cluster)
}

func newDevNode(dir string, i int, version string) (*devNode, error) {
	ip, name := fmt.Sprintf("127.0.0.%d", i), fmt.Sprintf("node%d", i)
	dir = filepath.Join(dir, name)
	values := map[string]string{
		"dir": dir, "name": name, "hostname": ip, "listen": ip, "api": ip + ":5050", "agent_api": ip + ":5051",
		"no_mdns": "true", "local_volumes": "true", "log_file": filepath.Join(dir, "muster.log"),
		"api_uids": devUIDs(),
	}
	cfg := config.Config{Version: version}
	for _, s := range config.Settings() {
		if err := s.Set(&cfg, values[s.Key]); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Key, err)
		}
	}
	cfg, err := cfg.WithDefaults()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, err
	}
	n := &devNode{cfg: cfg, settings: values, file: filepath.Join(cfg.Dir, "muster.yaml")}
	return n, n.writeSettings()
}

// devUIDs returns the IDs of the user who runs this command, and of the one who called sudo.
func devUIDs() string {
	uids := strconv.Itoa(os.Geteuid())
	if caller := os.Getenv("SUDO_UID"); caller != "" {
		uids += "," + caller
	}
	return uids
}

func (n *devNode) writeSettings() error {
	text, err := yaml.Marshal(n.settings)
	if err != nil {
		return err
	}
	return os.WriteFile(n.file, text, 0o644)
}

// enableClusterNetwork turns the cluster network on if the machine allows it. A machine has one tunnel device, so only
// one node can take part.
func (n *devNode) enableClusterNetwork(out io.Writer) error {
	if err := machine.ClaimClusterNetwork(n.cfg); err != nil {
		if len(machine.CheckRequirements(n.cfg)) == 0 { // otherwise reportDevProblems names the real cause
			fmt.Fprintf(out, "virtual IPs and Compose projects are not available: %v\n", err)
		}
		return nil
	}
	n.settings["cluster_network"] = config.NetworkOn
	return n.writeSettings()
}

// checkPorts returns an error if one of the addresses is already in use. Checking first gives a more helpful message
// than the daemon's own error.
func (n *devNode) checkPorts() error {
	for _, address := range []string{n.cfg.API, n.cfg.AgentAPI} {
		l, err := net.Listen("tcp", address)
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("%s is in use: stop the muster that is running there (make down, or Ctrl-C in its terminal), or keep using it: %s nodes", address, os.Args[0])
		}
		if err != nil {
			return err
		}
		_ = l.Close()
	}
	return nil
}

// startDev creates the cluster on the first node, joins the others to it, and starts all daemons.
func startDev(ctx context.Context, cluster []*devNode) error {
	first := cluster[0]
	token, err := initDev(first.cfg)
	if err != nil {
		return err
	}
	if err := first.start(); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range cluster[1:] {
		g.Go(func() error {
			_, err := node.Join(ctx, n.cfg, token)
			if err != nil && !errors.Is(err, identity.ErrHasIdentity) {
				return errors.Join(fmt.Errorf("%s: %w", n.cfg.Name, err), first.failure())
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, n := range cluster[1:] {
		if err := n.start(); err != nil {
			return err
		}
	}
	return nil
}

// start starts the daemon. It must be called on the thread that runDev has locked.
func (n *devNode) start() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.cfg.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	defer log.Close()
	n.cmd = exec.Command(self, "daemon", "--config", n.file)
	n.cmd.Stderr = log
	// Drop the MUSTER_… environment variables, which would override the node's configuration file. The user may have
	// set MUSTER_API for the CLI, for example.
	n.cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "MUSTER_") })
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := n.cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", n.cfg.Name, err)
	}
	n.exited = make(chan struct{})
	go func() {
		n.err = n.cmd.Wait()
		close(n.exited)
	}()
	return nil
}

// failure returns why the daemon exited, or nil if it is still running.
func (n *devNode) failure() error {
	select {
	case <-n.exited:
		return fmt.Errorf("%s exited (%w); last lines of its log:\n%s", n.cfg.Name, exitOf(n.err), tail(n.cfg.LogFile, logTail))
	default:
		return nil
	}
}

func exitOf(err error) error {
	if err == nil {
		return errors.New("exit status 0")
	}
	return err
}

// tail returns at most the last size bytes of a file, starting at a line boundary.
func tail(file string, size int64) string {
	f, err := os.Open(file)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err.Error()
	}
	data := make([]byte, min(size, info.Size()))
	n, err := f.ReadAt(data, info.Size()-int64(len(data)))
	if err != nil && !errors.Is(err, io.EOF) {
		return err.Error()
	}
	text := string(data[:n])
	if _, rest, found := strings.Cut(text, "\n"); found && info.Size() > size {
		text = rest
	}
	return strings.TrimRight(text, "\n")
}

// awaitQuorum waits until every node responds, knows the leader and sees the final number of voters. It returns the
// leader's name. Before that point, losing one node could stop the cluster.
func awaitQuorum(ctx context.Context, cluster []*devNode) (string, error) {
	var leader string
	wanted := 1
	if len(cluster) >= 3 {
		wanted = 3
	}
	for _, n := range cluster {
		for {
			if err := n.failure(); err != nil {
				return "", err
			}
			nodes, err := n.fetchNodes(ctx)
			if err == nil && cli.LeaderName(nodes) != "" && len(nodes.Nodes) == len(cluster) && voting(nodes) >= wanted {
				leader = cli.LeaderName(nodes)
				break
			}
			select {
			case <-ctx.Done():
				return "", errors.Join(fmt.Errorf("node %s did not see a leader and %d voters within %v: see %s",
					n.cfg.Name, wanted, devStart, n.cfg.LogFile), err)
			case <-time.After(devPoll):
			}
		}
	}
	return leader, nil
}

func voting(v peers.NodesView) (count int) {
	for _, n := range v.Nodes {
		if n.Role == "leader" || n.Role == "voter" {
			count++
		}
	}
	return count
}

// watchDev waits for Ctrl-C, and reports daemons that exit in the meantime.
func watchDev(ctx context.Context, out io.Writer, cluster []*devNode) error {
	ended := make(chan *devNode, len(cluster))
	for _, n := range cluster {
		go func() {
			<-n.exited
			ended <- n
		}()
	}
	for running := len(cluster); running > 0; running-- {
		select {
		case <-ctx.Done():
			return nil
		case n := <-ended:
			if ctx.Err() == nil {
				fmt.Fprintf(out, "%s exited (%v); start it again with: %s daemon --config %s\n", n.cfg.Name, exitOf(n.err), os.Args[0], n.file)
			}
		}
	}
	<-ctx.Done() // keep waiting, because the user may have restarted daemons manually
	return nil
}

// stopDev stops the daemons and then their tasks.
func stopDev(out io.Writer, cluster []*devNode) error {
	fmt.Fprintln(out, "stopping …")
	for _, n := range cluster {
		n.stop()
	}
	var errs []error
	for _, n := range cluster {
		errs = append(errs, n.cleanUp())
	}
	return errors.Join(errs...)
}

// cleanUp kills the node's tasks. If the user has restarted the node's daemon by hand, it stops that daemon first.
func (n *devNode) cleanUp() error {
	unlock, err := lock.Dir(n.cfg.Dir)
	var busy lock.BusyError
	if errors.As(err, &busy) && busy.PID > 0 {
		_ = syscall.Kill(busy.PID, syscall.SIGTERM) // the process may have exited already
		for end := time.Now().Add(devStop); errors.As(err, &busy) && time.Now().Before(end); {
			time.Sleep(devPoll)
			unlock, err = lock.Dir(n.cfg.Dir)
		}
	}
	if err != nil {
		return err
	}
	defer unlock()
	_, err = machine.DestroyContainers(context.Background(), n.cfg, 0, nil)
	return err
}

// stop sends SIGTERM to the daemon, and kills it if it does not exit in time.
func (n *devNode) stop() {
	if n.cmd == nil || n.exited == nil {
		return
	}
	_ = n.cmd.Process.Signal(syscall.SIGTERM) // the daemon may have exited already
	select {
	case <-n.exited:
	case <-time.After(devStop):
		_ = n.cmd.Process.Kill()
		<-n.exited
	}
}
