package apps

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/e2e/recipe"
	"muster/deploy/testbed/hosts"
)

const (
	nodeAddress = "198.18.0.1" // of the first machine
	concurrency = 10           // set-ups that run a step at the same time

	ipv6Batch    = "second" // the machines of the other batches have only IPv4
	ipv6Prefix   = "2001:db8::"
	nodeAddress6 = ipv6Prefix + "1"
	lanHost6     = ipv6Prefix + "254"
)

// engine runs Compose projects: a muster cluster, or Docker.
type engine interface {
	environment() []string      // for the scripts of the set-ups
	loadImage(dir string) error // dir is a result of recipe.Builder.Build
	crashDaemons()              // sends SIGKILL to all daemons, and starts them again
	reboot()                    // simulates a power failure of all machines
}

// machineConfig describes the machines of an engine.
type machineConfig struct {
	bootScript string // runs in the mount namespace of the last machine, at each boot
	ipv6       bool   // they also have IPv6 addresses
}

// startFunc starts an engine.
type startFunc func(*testing.T, machineConfig) engine

// serialScript gives a machine its own copy of /dev, in which /dev/serial is a directory of the test.
const serialScript = `copy=%q
mount -t tmpfs -o mode=755 none "$copy"
cp -ax /dev/. "$copy"
mkdir -p "$copy/serial"
mount --bind %q "$copy/serial"
mount --bind /dev/pts "$copy/pts"
mount --rbind "$copy" /dev`

// runCatalogue runs the set-ups whose names match a pattern. Those of one batch share an engine.
func runCatalogue(t *testing.T, pattern string, start startFunc) {
	selected, err := regexp.Compile(pattern)
	e2e.NoError(t, err)
	entries, err := os.ReadDir(setupsDir)
	e2e.NoError(t, err)
	builder, batches := recipe.NewBuilder(t), map[string][]*setup{}
	for _, entry := range entries {
		if selected.MatchString(entry.Name()) {
			s := &setup{name: entry.Name(), batch: "main"}
			if err := s.load(builder); err != nil {
				t.Errorf("%s: %v", s.name, err)
				continue
			}
			batches[s.batch] = append(batches[s.batch], s)
		}
	}
	if len(batches) == 0 {
		t.Fatalf("no valid set-up matches %q", pattern)
	}
	if e2e.RerunIsolated(t) { // only now, because building the images needs the network
		return
	}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	e2e.NoError(t, hosts.SetLinkUp("wan", lanHost6+"/64"))
	for _, name := range slices.Sorted(maps.Keys(batches)) {
		t.Run(name, func(t *testing.T) { runBatch(t, batches[name], start) })
	}
}

func runBatch(t *testing.T, setups []*setup, start startFunc) {
	work, serial := t.TempDir(), t.TempDir()
	e := start(t, machineConfig{fmt.Sprintf(serialScript, t.TempDir(), serial), setups[0].batch == ipv6Batch})
	env := append(e.environment(), "NODE="+nodeAddress, "LAN_HOST="+e2e.InternetGateway, "SERIAL="+serial,
		"NODE6="+nodeAddress6, "LAN_HOST6="+lanHost6)
	loaders := map[string]func() error{}
	for _, s := range setups {
		s.createProject(t, work, env)
		for _, image := range s.images {
			loaders[image] = sync.OnceValue(func() error { return e.loadImage(image) })
		}
	}
	var loading sync.Mutex // concurrent loads would each transfer the shared layers
	runPhase(t, "load images", setups, func(s *setup) error {
		loading.Lock()
		defer loading.Unlock()
		for _, image := range s.images {
			if err := loaders[image](); err != nil {
				return err
			}
		}
		return nil
	})
	runPhase(t, "prepare", setups, func(s *setup) error { return s.run("prepare") })
	runPhase(t, "deploy and disrupt", setups, (*setup).deployAndDisrupt)

	runPhase(t, "before the crash", setups, func(s *setup) error { return s.writeAndRun("crash", "save_containers") })
	e.crashDaemons()
	runPhase(t, "after the crash", setups, func(s *setup) error { return s.verifyAfter("same_containers") })

	runPhase(t, "before the reboot", setups, func(s *setup) error { return s.writeAndRun("reboot", "before_reboot") })
	e.reboot()
	runPhase(t, "after the reboot", setups, func(s *setup) error { return s.verifyAfter("after_reboot") })
	runPhase(t, "last write", setups, func(s *setup) error { return s.write("last") })
	runPhase(t, "last read", setups, (*setup).verify)

	for _, s := range setups {
		t.Run(s.name, func(t *testing.T) { e2e.NoError(t, s.err) })
	}
}

// runPhase runs a step of each set-up that has not failed yet.
func runPhase(t *testing.T, name string, setups []*setup, step func(*setup) error) {
	var group sync.WaitGroup
	slots, start := make(chan struct{}, concurrency), time.Now()
	for _, s := range setups {
		if s.err != nil {
			continue
		}
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			if err := step(s); err != nil {
				s.err = fmt.Errorf("%s: %w", name, err)
				state, err := s.output(t.Context(), "describe_and_stop")
				t.Logf("%s failed: %v\nits state (error: %v):\n%s", s.name, s.err, err, state)
			}
		})
	}
	group.Wait()
	t.Logf("%s: %v", name, time.Since(start).Round(time.Second))
}
