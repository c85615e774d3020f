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
	"runtime"
	"runtime/metrics"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/isolate/isolatetest"
	"muster/node"
	"muster/node/config"
	"muster/node/hugepages"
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
	Burst        bool // start all workers immediately, even if this process is short of CPU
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

// runHost reads a hostConfig from in, and starts its workers. It returns when a worker fails. The process exits when in
// is closed, so that it never outlives its parent.
func runHost(ctx context.Context, in io.Reader) error {
	var cfg hostConfig
	if err := json.NewDecoder(in).Decode(&cfg); err != nil {
		return fmt.Errorf("read the host's configuration: %w", err)
	}
	go func() {
		_, err := io.Copy(io.Discard, in)
		fmt.Fprintln(os.Stderr, "rig: stopping because the driver process has exited:", err)
		os.Exit(1)
	}()
	level, err := parseLevel(cfg.LogLevel)
	if err != nil {
		return err
	}
	if err := profiling.Serve(); err != nil {
		return err
	}
	preferHugePages(cfg.Count * heapPerWorker)
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	g, ctx := errgroup.WithContext(ctx)
	for i := cfg.First; i < cfg.First+cfg.Count; i++ {
		if !cfg.Burst {
			awaitIdleCPU()
		}
		g.Go(func() error {
			if err := runWorker(ctx, cfg, i, log.With("node", workerName(i))); err != nil {
				return fmt.Errorf("%s: %w", workerName(i), err)
			}
			return nil
		})
	}
	return g.Wait()
}

// maxRunnable is the limit on goroutines waiting for a CPU. Above this limit, starting the next worker is delayed.
const maxRunnable = 16

// awaitIdleCPU waits until this process has spare CPU time to start another worker. Real workers have a CPU each and
// respond immediately. Without this wait, each simulated worker's round trips would queue for seconds behind the other
// workers. The voters' load is deliberately ignored, so slow voters do not slow down the arrival of workers.
func awaitIdleCPU() {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for {
		runtime.Gosched()
		if metrics.Read(runnable); runnable[0].Value.Uint64() <= maxRunnable {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// heapPerWorker is a slight underestimate of the heap that one worker needs, in bytes.
const heapPerWorker = 2 << 20

// preferHugePages makes the heap grow into huge pages. On a virtual machine, faulting in gigabytes of small pages would
// otherwise take a fifth of the time of a cold start, which real workers spend on their own machines.
func preferHugePages(size int) {
	hugepages.Advise(make([]byte, size))
	runtime.GC() // frees the untouched memory for reuse
}

// runWorker runs one simulated worker, like `muster join` followed by `muster daemon` with default settings. It does
// not retry a failed join, because an installation script would not retry either.
func runWorker(ctx context.Context, host hostConfig, i int, log *slog.Logger) error {
	name, ip := workerName(i), workerIP(i)
	cfg, err := config.Config{
		Dir: filepath.Join(host.Dir, name), Name: name, Hostname: ip, Role: registry.RoleWorker, NoMDNS: true,
		Listen: ip, API: ip + ":5050", AgentAPI: ip + ":5051", Version: "rig",
		Resources: "cpus:8;mem:16384;disk:1024", Attributes: "kind:rig",
	}.WithDefaults()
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
