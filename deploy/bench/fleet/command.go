package fleet

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// Command runs one scenario from command-line arguments, and prints its progress and results.
func Command(ctx context.Context, args []string) error {
	cfg := Config{Progress: true}.withDefaults()
	flags := flag.NewFlagSet("fleet", flag.ExitOnError)
	binary := flags.String("muster", "bin/muster", "muster binary to measure")
	extra := flags.String("args", "", "extra arguments for each daemon, separated by spaces")
	flags.BoolVar(&cfg.Nomad, "nomad", false, "measure the nomad binary on the PATH instead")
	flags.IntVar(&cfg.Nodes, "nodes", 10, "number of daemons")
	flags.StringVar(&cfg.Dir, "keep", "", "keep logs and data in this new `directory`")
	flags.DurationVar(&cfg.Window, "window", cfg.Window, "length of an idle measurement")
	flags.DurationVar(&cfg.Timeout, "timeout", cfg.Timeout, "how long each phase waits for the cluster to converge")
	flags.Usage = func() {
		fmt.Fprintf(flags.Output(), "usage: bench fleet [flags] [PHASE...]\nphases: %v\n", Phases)
		flags.PrintDefaults()
	}
	err := flags.Parse(args)
	if err != nil {
		return err
	}
	for _, name := range flags.Args() {
		cfg.Phases = append(cfg.Phases, Phase(name))
	}
	cfg.Args = strings.Fields(*extra)
	if cfg.Nomad {
		*binary = "nomad"
	}
	if cfg.Binary, err = exec.LookPath(*binary); err != nil {
		return err
	}
	if cfg.Binary, err = filepath.Abs(cfg.Binary); err != nil {
		return err
	}
	results, err := Run(ctx, cfg)
	for _, r := range results {
		fmt.Println(r)
		if r.TimedOut {
			err = errors.Join(err, fmt.Errorf("phase %s timed out", r.Phase))
		}
	}
	return err
}
