package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"muster/deploy/faults/apart"
	"muster/deploy/faults/check"
	"muster/deploy/faults/history"
	"muster/deploy/faults/schedule"
)

func main() {
	if err := start(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

// errBroken indicates that invariants were violated. The details have already been printed.
var errBroken = errors.New("invariants were violated")

type options struct {
	seed          uint64
	duration      time.Duration
	nodes         int
	far           bool
	line          int
	frameworks    int
	builtin       bool
	kinds         []schedule.Kind
	muster, other string
	dir           string
	keep          bool
	check         string
}

func parse(args []string, out io.Writer) (o options, err error) {
	set := flag.NewFlagSet("faults", flag.ContinueOnError)
	set.SetOutput(out)
	set.Uint64Var(&o.seed, "seed", 1, "random seed for the fault schedule and the workload")
	set.DurationVar(&o.duration, "duration", 10*time.Minute, "how long to inject faults")
	set.IntVar(&o.nodes, "nodes", 5, "number of nodes; with four or more, the last one is behind a NAT")
	set.BoolVar(&o.far, "far", false, "put nodes on sites with round-trip times of 50 to 400 ms and 1 % packet loss, without a NAT")
	set.IntVar(&o.line, "line", 0, "bandwidth between distant sites in KB/s (default: unlimited)")
	set.IntVar(&o.frameworks, "frameworks", 3, "number of frameworks")
	set.BoolVar(&o.builtin, "builtin", true,
		"also run jobs and services with volumes; both muster versions must support them")
	kinds := set.String("kinds", "", "kinds of faults, such as kill,cut (default: all)")
	set.StringVar(&o.muster, "muster", "bin/muster", "path of the binary under test")
	set.StringVar(&o.other, "other", "",
		"path of another version of the binary, for upgrades (default: upgrades are restarts)")
	set.StringVar(&o.dir, "dir", "", "new directory for all state and logs (default: in "+os.TempDir()+")")
	set.BoolVar(&o.keep, "keep", false, "keep the directory even if the run succeeds")
	set.StringVar(&o.check, "check", "", "check this history.jsonl instead of running a cluster")
	if err := set.Parse(args); err != nil {
		return o, err
	}
	if set.NArg() > 0 || o.nodes < 1 || o.nodes > 50 || o.frameworks < 1 || o.duration <= 0 {
		return o, fmt.Errorf(
			"expecting only flags, with 1 to 50 nodes, at least one framework and a positive duration: %v", args)
	}
	if o.line < 0 || o.line > 0 && !o.far {
		return o, fmt.Errorf("invalid --line %d: must be a bandwidth in KB/s, and requires --far", o.line)
	}
	if o.kinds, err = schedule.Parse(*kinds); err != nil {
		return o, fmt.Errorf("kinds: %w", err)
	}
	for _, p := range []*string{&o.muster, &o.other} {
		if *p == "" || o.check != "" {
			continue
		}
		if *p, err = filepath.Abs(*p); err != nil {
			return o, err
		}
		if _, err := os.Stat(*p); err != nil {
			return o, fmt.Errorf("the binary is missing: %w", err)
		}
	}
	return o, nil
}

// start is the program's entry point, with its arguments and output as parameters.
func start(args []string, out io.Writer) error {
	o, err := parse(args, os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	if o.check != "" {
		return recheck(o.check, out)
	}
	if !apart.Inside() {
		return apart.Run(args, out)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return run(ctx, o, out)
}

// recheck checks a saved history file.
func recheck(file string, out io.Writer) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	records, err := history.Read(f)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return verdict(out, records)
}

// verdict prints a summary of a history and its violations.
func verdict(out io.Writer, records []history.Record) error {
	fmt.Fprintln(out, summarize(records))
	fmt.Fprintln(out, summarizeBuiltin(records))
	broken := check.All(records)
	for _, v := range broken {
		fmt.Fprintln(out, "BROKEN", v)
	}
	if len(broken) > 0 {
		return errBroken
	}
	return nil
}
