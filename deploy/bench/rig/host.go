package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/isolate/isolatetest"
	"muster/node"
	"muster/node/config"
	"muster/offers/registry"
	"muster/p2p/identity"
	"muster/telemetry"
	"muster/telemetry/profiling"
)

// hostConfig tells a host process which workers to run.
type hostConfig struct {
	First, Count int    // range of the workers' numbers
	Dir          string // parent of the workers' data directories
	Token        string
	LogLevel     string
}

func workerName(i int) string { return fmt.Sprintf("rig%d", i) }

// workerIP returns an address in 127.1.0.0/16, which package cluster does not use for daemons.
func workerIP(i int) string { return fmt.Sprintf("127.1.%d.%d", i/250, i%250+1) }

func parseLevel(text string) (level slog.Level, err error) {
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return 0, fmt.Errorf("-log-level: %q is not debug, info, warn or error", text)
	}
	return level, nil
}

// runHost reads a hostConfig from in, and starts all its workers concurrently. It returns when a worker fails. The
// process exits when in is closed, so that it never outlives the driver.
func runHost(ctx context.Context, in io.Reader) error {
	var cfg hostConfig
	if err := json.NewDecoder(in).Decode(&cfg); err != nil {
		return fmt.Errorf("read the host's configuration: %w", err)
	}
	go func() {
		_, err := io.Copy(io.Discard, in)
		fmt.Fprintln(os.Stderr, "rig: the driver has exited:", err)
		os.Exit(1)
	}()
	level, err := parseLevel(cfg.LogLevel)
	if err != nil {
		return err
	}
	if err := profiling.Serve(); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	g, ctx := errgroup.WithContext(ctx)
	for i := cfg.First; i < cfg.First+cfg.Count; i++ {
		g.Go(func() error {
			if err := runWorker(ctx, cfg, i, log.With("node", workerName(i))); err != nil {
				return fmt.Errorf("%s: %w", workerName(i), err)
			}
			return nil
		})
	}
	return g.Wait()
}

// runWorker does what `muster join` and `muster daemon` do, with default settings. A join that fails is not repeated,
// because an installation script would not repeat it either.
func runWorker(ctx context.Context, host hostConfig, i int, log *slog.Logger) error {
	name, ip := workerName(i), workerIP(i)
	cfg, err := config.Config{
		Dir: filepath.Join(host.Dir, name), Name: name, Hostname: ip, Role: registry.RoleWorker, NoMDNS: true,
		Listen: ip, API: ip + ":5050", AgentAPI: ip + ":5051", Version: "rig",
		Resources: "cpus:8;mem:16384;disk:1024", Attributes: "kind:rig",
	}.Defaults()
	if err != nil {
		return err
	}
	if _, err = node.Membership(cfg); errors.Is(err, identity.ErrNoIdentity) {
		_, err = node.Join(ctx, cfg, host.Token)
	}
	if err != nil {
		return err
	}
	driver := isolatetest.NewDriver(nil)
	n, err := node.New(cfg, node.Machine{Driver: driver, Control: driver, Source: idleSource{driver}}, log)
	if err != nil {
		return err
	}
	return n.Run(ctx)
}

// idleSource reports that the containers of a fake driver use no resources.
type idleSource struct{ driver *isolatetest.Driver }

func (idleSource) Name() string                  { return "rig" }
func (idleSource) Add(telemetry.Container) error { return nil }
func (idleSource) Remove(string)                 {}
func (idleSource) Close() error                  { return nil }

func (s idleSource) Read() (map[string]telemetry.Sample, error) {
	samples := map[string]telemetry.Sample{}
	for _, id := range s.driver.Running() {
		samples[string(id)] = telemetry.Sample{At: time.Now()}
	}
	return samples, nil
}
