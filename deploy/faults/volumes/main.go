package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"muster/deploy/faults/apart"
	"muster/deploy/release"
	"muster/deploy/testbed/hosts"
)

// clusterLifetime limits the use of one cluster, so that a long run has many upgrades and a failure a short history.
const clusterLifetime = 10 * time.Minute

type options struct {
	seed                 uint64
	duration, linger     time.Duration
	muster, from, rclone string
	postgres             string // the directory of its binaries
	actions, faults      []string
	volumes              []string
	files, losses        int
	interval             time.Duration
}

func main() {
	var o options
	flag.Uint64Var(&o.seed, "seed", 1, "random seed of the first cluster; each further cluster uses the next number")
	flag.DurationVar(&o.duration, "duration", clusterLifetime, "how long to start new rounds")
	flag.DurationVar(&o.linger, "linger", 15*time.Second,
		"how long the operator waits after a lost machine or a restored snapshot; 11m covers all of muster's timers")
	flag.StringVar(&o.muster, "muster", "bin/muster", "the binary under test")
	flag.StringVar(&o.from, "from", "release", "the binary to upgrade from: a path, release (the last one) or none")
	flag.StringVar(&o.rclone, "rclone", "bin/s3/bin/rclone", "rclone 1.65 or later, which is the S3 server")
	flag.IntVar(&o.files, "files", 1000, "number of small files in each volume of the service /files")
	flag.IntVar(&o.losses, "losses", 0, "instead of playing rounds, lose a database with a standby copy this many times")
	flag.DurationVar(&o.interval, "interval", time.Minute, "between the passes of that standby copy")
	listFlag(&o.volumes, "volumes", bankVolumes)
	listFlag(&o.actions, "actions", actions)
	listFlag(&o.faults, "faults", faults)
	flag.Parse()
	if err := start(o); err != nil {
		fmt.Fprintln(os.Stderr, "volumes:", err)
		os.Exit(1)
	}
}

// listFlag defines a flag that selects some of the keys of table.
func listFlag[V any](into *[]string, name string, table map[string]V) {
	all := slices.Sorted(maps.Keys(table))
	*into = all
	flag.Func(name, "the "+name+" to choose from (default "+strings.Join(all, ",")+")", func(text string) error {
		*into = strings.Split(text, ",")
		for _, key := range *into {
			if !slices.Contains(all, key) {
				return fmt.Errorf("%q is not one of %v", key, all)
			}
		}
		return nil
	})
}

func start(o options) (err error) {
	if flag.NArg() > 0 || o.duration <= 0 || o.files < 1 {
		return errors.New("expected only flags, with a positive --duration and --files")
	}
	if err := os.Setenv("DOCKER_HOST", "unix:///dev/null"); err != nil { // Compose must not import this machine's volumes
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if o.postgres, err = findPostgres(); err != nil {
		return err
	}
	binaries := []*string{&o.muster, &o.from, &o.rclone}
	if o.losses > 0 {
		o.from, binaries = "none", binaries[:1]
	}
	switch o.from {
	case "none":
		o.from = o.muster
	case "release":
		if o.from, err = release.Binary(ctx, "."); err != nil {
			return err
		}
	}
	for _, binary := range binaries {
		if *binary, err = exec.LookPath(*binary); err != nil {
			return err
		}
		if *binary, err = filepath.Abs(*binary); err != nil {
			return err
		}
	}
	if !apart.Inside() {
		return apart.Run(os.Args[1:], os.Stdout)
	}
	if err := errors.Join(hosts.SetLinkUp("lo", ""), hosts.Bridge(bridge, gateway+"/24")); err != nil {
		return err
	}
	if o.losses == 0 {
		return runClusters(ctx, o)
	}
	for _, kind := range o.volumes {
		if err := runLosses(ctx, o, bankVolumes[kind]); err != nil {
			return fmt.Errorf("%s volume: %w", kind, err)
		}
	}
	return nil
}

// runClusters runs one cluster after another, and keeps the directories of those that fail.
func runClusters(ctx context.Context, o options) error {
	const maxFailures = 5
	var failures []error
	for end := time.Now().Add(o.duration); time.Now().Before(end) && len(failures) < maxFailures; o.seed++ {
		dir, err := os.MkdirTemp("", "muster-volumes-")
		if err != nil {
			return err
		}
		fmt.Printf("seed %d in %s\n", o.seed, dir)
		if err = runTrial(ctx, o, dir, min(clusterLifetime, time.Until(end))); err == nil {
			err = os.RemoveAll(dir)
		}
		if err != nil {
			fmt.Printf("seed %d has failed: %v\n", o.seed, err) // the run continues, perhaps for hours
			failures = append(failures, fmt.Errorf("seed %d (logs and disks are in %s): %w", o.seed, dir, err))
		}
		if ctx.Err() != nil || o.duration <= clusterLifetime {
			break
		}
	}
	return errors.Join(failures...)
}
