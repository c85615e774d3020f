package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
)

// The rig re-executes its own binary as child processes. This environment variable selects the child's role.
const (
	roleVariable = "RIG_ROLE"
	roleDriver   = "driver" // runs the phases, inside the rig's namespaces
	roleHost     = "host"   // runs workers
)

// maxNodes is the number of addresses in workerIP's range.
const maxNodes = 250 * 256

// options are the command-line flags.
type options struct {
	nodes, perProcess int
	services, volumes int
	replicated, small int
	workerCores       float64
	siteSize          int
	memory            float64 // bytes; see memoryVariable
	muster            string
	phases            string
	idle, timeout     time.Duration
	profiles, logs    string
	logLevel          string
	output            string
	burst             bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "rig:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	role := os.Getenv(roleVariable)
	if role == roleHost {
		return runHost(ctx, os.Stdin)
	}
	opts, err := parseOptions(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case role == roleDriver:
		return drive(ctx, opts)
	}
	return runInNamespaces(ctx, args)
}

func parseOptions(args []string) (o options, err error) {
	flags := flag.NewFlagSet("rig", flag.ContinueOnError)
	flags.IntVar(&o.nodes, "nodes", 2000, "number of workers")
	flags.IntVar(&o.perProcess, "per-process", 500, "maximum number of workers in one process")
	flags.IntVar(&o.siteSize, "site-size", 10, "number of workers at one site")
	flags.IntVar(&o.services, "services", 10, "number of services in the phases global, update and load")
	flags.IntVar(&o.volumes, "volumes", 0, "how many of these services have a persistent volume")
	flags.IntVar(&o.replicated, "replicated", 0, "how many others are replicated instead of global")
	flags.IntVar(&o.small, "small", 5000, "number of services in the phase small")
	flags.Float64Var(&o.workerCores, "worker-cores", 0, "CPU limit of all workers in the phases global and update")
	flags.BoolVar(&o.burst, "burst", false, "overload test: start all workers immediately, and give the voters no priority")
	flags.StringVar(&o.muster, "muster", "bin/muster", "path of the muster binary that the voters run")
	flags.StringVar(&o.phases, "phases", defaultPhases, "phases to run after the workers have joined")
	flags.DurationVar(&o.idle, "idle", 30*time.Second, "duration of the phases idle and churn")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "timeout for each phase")
	flags.StringVar(&o.profiles, "profiles", "",
		"directory for CPU and heap profiles of each phase; needs a -muster that was built with -tags profiling")
	flags.StringVar(&o.logs, "logs", "", "directory in which to keep the logs")
	flags.StringVar(&o.logLevel, "log-level", "warn", "log level of the workers")
	flags.StringVar(&o.output, "o", "", "write the measurements to this JSON file")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.nodes < 1 || o.nodes > maxNodes:
		return o, fmt.Errorf("-nodes: %d is not between 1 and %d", o.nodes, maxNodes)
	case o.perProcess < 1:
		return o, fmt.Errorf("-per-process: %d is not positive", o.perProcess)
	case o.siteSize < 1:
		return o, fmt.Errorf("-site-size: %d is not positive", o.siteSize)
	case o.services < 1:
		return o, fmt.Errorf("-services: %d is not positive", o.services)
	case o.volumes < 0 || o.volumes > o.services:
		return o, fmt.Errorf("-volumes: %d is not between 0 and %d", o.volumes, o.services)
	case o.replicated < 0 || o.replicated > o.services-o.volumes:
		return o, fmt.Errorf("-replicated: %d is not between 0 and %d", o.replicated, o.services-o.volumes)
	case o.small < 1:
		return o, fmt.Errorf("-small: %d is not positive", o.small)
	case o.workerCores < 0:
		return o, fmt.Errorf("-worker-cores: %v is negative", o.workerCores)
	case o.idle <= 0:
		return o, fmt.Errorf("-idle: %v is not positive", o.idle)
	}
	if _, err := selectPhases(o.phases); err != nil {
		return o, err
	}
	if _, err := parseLevel(o.logLevel); err != nil {
		return o, err
	}
	if o.memory, err = memoryLimit(); err != nil {
		return o, err
	}
	if o.muster, err = filepath.Abs(o.muster); err != nil {
		return o, err
	}
	if _, err := os.Stat(o.muster); err != nil {
		return o, fmt.Errorf("-muster: %w; run make build", err)
	}
	return o, nil
}

// runInNamespaces re-executes the rig in new network and mount namespaces, which isolate its addresses, traffic
// counters and tmpfs from the host.
func runInNamespaces(ctx context.Context, args []string) error {
	if os.Geteuid() != 0 {
		return errors.New("creating namespaces needs root")
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), roleVariable+"="+roleDriver)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGTERM,
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets the driver stop the cluster
	return cmd.Run()
}

// drive starts the cluster, runs the phases and stops the cluster. It saves the measurements even if a phase fails.
func drive(ctx context.Context, opts options) (err error) {
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(lo)
	}
	if err != nil {
		return fmt.Errorf("bring up the loopback interface: %w", err)
	}
	r, err := newRig(opts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.startVoters(ctx); err != nil {
		return err
	}
	err = r.runPhases(ctx)
	if opts.output == "" {
		return err
	}
	text, jsonErr := json.MarshalIndent(r.measurements, "", "  ")
	return errors.Join(err, jsonErr, os.WriteFile(opts.output, text, 0o644))
}
