package ordering

import (
	"context"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/network/ports"
	"muster/node/agent/checkpoint"
	"muster/node/agent/traffic"
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

var marathon = &mesos.FrameworkInfo{
	Id: &mesos.FrameworkID{Value: new("f")}, Name: new("marathon"), Principal: new(acl.BuiltInPrincipal),
}

func instance(service, dependsOn string) Task {
	id := strings.ReplaceAll(service[1:], "/", "_") + ".instance-" + strings.Repeat("0", 36) + "._app.1"
	return Task{marathon, &mesos.TaskInfo{
		TaskId: &mesos.TaskID{Value: &id},
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(composelabel.DependsOn), Value: &dependsOn}}},
	}}
}

// machine runs containers that need some time to exit after SIGTERM. Each container is named after its service.
type machine struct {
	*isolatetest.Driver
	t       *testing.T
	journal *checkpoint.State
	began   time.Time
	needs   map[isolate.ID]time.Duration

	mu      sync.Mutex
	signals map[string]time.Duration // when each was sent, by container and signal
}

func withMachine(t *testing.T, test func(*machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{
			Driver: isolatetest.NewDriver(func(isolate.Spec) isolatetest.Behavior {
				return isolatetest.Behavior{IgnoreTerm: true}
			}),
			t: t, journal: checkpoint.NewState(0), began: time.Now(),
			needs: map[isolate.ID]time.Duration{}, signals: map[string]time.Duration{},
		}
		m.journal.Frameworks["f"] = &checkpoint.Framework{Info: marathon}
		test(m)
	})
}

func (m *machine) run(t Task, grace, needs time.Duration) {
	id := t.service()[strings.LastIndexByte(t.service(), '/')+1:]
	if grace > 0 {
		t.Info.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(grace))}}
	}
	launch := &checkpoint.Launch{FrameworkId: marathon.Id, Task: t.Info, ContainerId: &id}
	m.journal.Apply(&checkpoint.Record{Record: &checkpoint.Record_Launch{Launch: launch}})
	m.start(isolate.Spec{ID: isolate.ID(id)}, needs)
}

func (m *machine) start(spec isolate.Spec, needs time.Duration) {
	if _, err := m.Start(m.t.Context(), spec); err != nil {
		m.t.Fatal(err)
	}
	m.needs[spec.ID] = needs
}

func (m *machine) Signal(id isolate.ID, sig int, all bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.signals[string(id)+" "+syscall.Signal(sig).String()] = time.Since(m.began)
	if sig == int(syscall.SIGTERM) && m.needs[id] < never {
		time.AfterFunc(m.needs[id], func() { _ = m.Exit(id, isolate.Exit{}) }) // fails if it was killed
	}
	return m.Driver.Signal(id, sig, all)
}

const never = time.Hour

// stop checks when the signals are sent, in seconds. Tasks that declare a TCP port have a request until busyUntil.
func (m *machine) stop(ctx context.Context, busyUntil time.Duration, want map[string]time.Duration) {
	m.t.Helper()
	sockets := func(target traffic.Target, _ ports.States) ([]ports.Socket, error) {
		if len(target.TCP) == 0 || time.Since(m.began) >= busyUntil {
			return nil, nil
		}
		return []ports.Socket{{State: ports.Connected, Local: netip.MustParseAddrPort("10.0.0.1:80"), Received: 100}}, nil
	}
	Shutdown{Driver: m, Journal: m.journal, Grace: 30 * time.Second, sockets: sockets}.Stop(ctx, m.Running())
	for signal := range want {
		want[signal] *= time.Second
	}
	if !maps.Equal(m.signals, want) || len(m.Running()) > 0 {
		m.t.Errorf("got signals %v and left %v running, want %v", m.signals, m.Running(), want)
	}
}

func TestShutdownStopsDependentsFirstAndHonorsGracePeriods(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.run(instance("/shop/db", ""), 2*time.Minute, 40*time.Second)
		m.run(instance("/shop/api", "/shop/db,/shop/elsewhere"), 10*time.Second, 3*time.Second)
		m.run(instance("/shop/worker", "/shop/api"), 10*time.Second, 2*time.Second)
		m.run(instance("/shop/stuck", ""), time.Minute, never)
		m.run(instance("/shop/brief", ""), time.Second, never)
		m.run(instance("/other/plain", "/shop/db"), 0, never)
		m.stop(m.t.Context(), 0, map[string]time.Duration{
			"worker terminated": 0, "api terminated": 2, "db terminated": 5,
			"stuck terminated": 0, "stuck killed": 60, "brief terminated": 0, "brief killed": 30,
			"plain terminated": 0, "plain killed": 30,
		})
	})
}

func TestShutdownWaitsForRequestsWithinALimit(t *testing.T) {
	for busyUntil, want := range map[time.Duration]time.Duration{7 * time.Second: 7, never: 10} {
		withMachine(t, func(m *machine) {
			web := instance("/shop/web", "")
			web.Info.Discovery = &mesos.DiscoveryInfo{Ports: &mesos.Ports{Ports: []*mesos.Port{{Number: new(uint32(80))}}}}
			m.run(web, 0, time.Second)
			m.stop(m.t.Context(), busyUntil, map[string]time.Duration{"web terminated": want})
		})
	}
}

func TestShutdownHandlesCyclesAndNestedContainers(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.run(instance("/shop/a", "/shop/b,/shop/a"), 0, time.Second)
		m.run(instance("/shop/b", "/shop/a"), 0, time.Second)
		m.start(isolate.Spec{ID: "a.debug", Parent: "a"}, time.Second)
		m.stop(m.t.Context(), 0, map[string]time.Duration{"a.debug terminated": 0, "a terminated": 1, "b terminated": 2})
	})
}

func TestInterruptedShutdownSignalsAllContainers(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.run(instance("/shop/db", ""), time.Minute, 5*time.Second)
		m.run(instance("/shop/worker", "/shop/db"), never, never)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		m.stop(ctx, 0, map[string]time.Duration{"worker terminated": 0, "db terminated": 60, "worker killed": 90})
	})
}

func TestShutdownSignalsOnlyTheMainProcessOfAnImage(t *testing.T) {
	withMachine(t, func(m *machine) {
		image := instance("/shop/image", "")
		image.Info.Container = &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Image: new("busybox")}}
		image.Info.Command = &mesos.CommandInfo{Shell: new(false)}
		m.run(image, 0, time.Second)
		m.run(instance("/shop/plain", ""), 0, time.Second)
		m.stop(m.t.Context(), 0, map[string]time.Duration{"image terminated": 0, "plain terminated": 0})
		if m.SignalledAll("image") || !m.SignalledAll("plain") {
			t.Error("want the signal to reach all processes only in the task without an image")
		}
	})
}
