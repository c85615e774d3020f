package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
)

const (
	tableSize    = 64 << 20 // bytes
	tablePage    = 8 << 10
	changedEvery = 20 // pages
)

// protectedVolume is a database with a standby copy, in a cluster of two nodes that a link connects.
type protectedVolume struct {
	link         *hosts.WAN
	office, shop *testbed.Machine
	table        []byte // what the database must have
}

// volumeTransfer measures the bytes on the link, in both directions and with all control traffic, relative to the
// changed blocks. Each operation lasts until the database runs and has a current standby copy again.
func volumeTransfer(operation string) func(context.Context, *machine) (outcome, error) {
	return func(ctx context.Context, m *machine) (_ outcome, err error) {
		if m.transfers == nil {
			err = withProtectedVolume(ctx, m, func(v *protectedVolume) (err error) {
				m.transfers, err = v.measure(ctx)
				return err
			})
		}
		return m.transfers[operation], err
	}
}

func withProtectedVolume(ctx context.Context, m *machine, do func(*protectedVolume) error) (err error) {
	dir, err := os.MkdirTemp("", "muster-transfer-")
	if err != nil {
		return err
	}
	v, both := &protectedVolume{link: hosts.NewWAN(5*time.Millisecond, 0), table: make([]byte, tableSize)}, []*hosts.Host{}
	defer func() {
		err = errors.Join(err, v.link.Close())
		for _, h := range both {
			err = errors.Join(err, h.Release())
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	for n, name := range []string{"office", "shop"} {
		h, err := hosts.New(dir, name)
		if err == nil {
			both, err = append(both, h), v.link.Connect(h, fmt.Sprintf("10.9.0.%d/24", n+1))
		}
		if err != nil {
			return err
		}
	}
	return withClusterOf(ctx, m, testbed.Config{Hosts: both, Voters: 1, Workers: 1}, func(c *testbed.Cluster) error {
		v.office, v.shop = c.Machines[0], c.Machines[1]
		return do(v)
	})
}

func (v *protectedVolume) measure(ctx context.Context) (map[string]outcome, error) {
	run := func(args ...string) step {
		return func() error { _, err := v.office.Run(ctx, append(args, "--api", v.office.API())...); return err }
	}
	protectedOn := func(on *testbed.Machine, size float64) step {
		return func() error { return v.awaitProtected(ctx, on, size) }
	}
	define := func(size int) step { return func() error { return v.define(ctx, size) } }
	change := func(on *testbed.Machine, every int) step { return func() error { return v.change(ctx, on, every) } }
	if err := runSteps(run("node", "deactivate", v.office.Name), define(100), change(v.shop, 1),
		run("node", "reactivate", v.office.Name), protectedOn(v.shop, 100),
		func() error { v.shop.Kill(); return nil }, run("volume", "recover", "db")); err != nil {
		return nil, err
	}
	results := map[string]outcome{}
	for _, operation := range []struct {
		name  string
		steps []step
	}{
		{"fail back", []step{
			change(v.office, changedEvery), v.shop.Start, func() error { return v.awaitShop(ctx) },
			run("service", "move", "db", "--to", v.shop.Name), protectedOn(v.shop, 100),
		}},
		{"grow", []step{define(200), change(v.shop, changedEvery), protectedOn(v.shop, 200)}},
		{"drain", []step{
			change(v.shop, changedEvery), run("node", "drain", v.shop.Name, "--move-volumes"),
			run("node", "reactivate", v.shop.Name), protectedOn(v.office, 200),
		}},
	} {
		before := v.link.BytesTransferred()
		if err := runSteps(operation.steps...); err != nil {
			return nil, fmt.Errorf("%s: %w", operation.name, err)
		}
		sent, changed := float64(v.link.BytesTransferred()-before), float64(tableSize/changedEvery)
		results[operation.name] = outcome{
			samples: []float64{sent / changed},
			notes:   []string{fmt.Sprintf("%.1f MB for %.1f MB of changes in %d MiB", sent/1e6, changed/1e6, tableSize>>20)},
		}
	}
	return results, nil
}

type step func() error

func runSteps(steps ...step) error {
	for _, s := range steps {
		if err := s(); err != nil {
			return err
		}
	}
	return nil
}

func (v *protectedVolume) define(ctx context.Context, size int) error {
	api, err := v.office.Client(client.Config{})
	if err != nil {
		return err
	}
	defer api.Close()
	return api.SendJSON(ctx, http.MethodPut, "/v2/apps/db?force=true", map[string]any{
		"id": "db", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 64, "standby": map[string]int{"intervalSeconds": 5},
		"container": map[string]any{"volumes": []map[string]any{
			{"containerPath": "data", "mode": "RW", "persistent": map[string]int{"size": size}},
		}},
	}, nil)
}

type listedVolume struct {
	State   string
	Time    time.Time
	Volumes []struct {
		PersistenceID string
		Size          float64
	}
}

// awaitTable waits until a node has a matching volume, and returns the path of the database's file in it.
func (v *protectedVolume) awaitTable(
	ctx context.Context, on *testbed.Machine, state string, matches func(listedVolume) bool,
) (path string, err error) {
	what := fmt.Sprintf("a volume on %s with the state %q", on.Name, state)
	err = testbed.AwaitFor(ctx, 3*time.Minute, what, func() bool {
		var all struct{ Volumes []listedVolume }
		if v.office.GetJSON(ctx, "/v2/volumes", &all) != nil {
			return false
		}
		return slices.ContainsFunc(all.Volumes, func(l listedVolume) bool {
			pattern := filepath.Join(on.Dir, "*", "volumes", "roles", "*", l.Volumes[0].PersistenceID)
			dirs, _ := filepath.Glob(pattern) // the pattern is valid
			if len(dirs) == 1 {
				path = filepath.Join(dirs[0], "table")
			}
			return len(dirs) == 1 && l.State == state && matches(l)
		})
	})
	return path, err
}

// change rewrites some pages of the live volume with data that cannot be compressed.
func (v *protectedVolume) change(ctx context.Context, on *testbed.Machine, every int) error {
	path, err := v.awaitTable(ctx, on, "in use", func(listedVolume) bool { return true })
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	for at := 0; at < tableSize && err == nil; at += every * tablePage {
		page := v.table[at : at+tablePage]
		rand.Read(page)
		_, err = file.WriteAt(page, int64(at))
	}
	return errors.Join(err, file.Close())
}

func (v *protectedVolume) awaitShop(ctx context.Context) error {
	_, err := v.awaitTable(ctx, v.shop, "standby", func(listedVolume) bool { return true })
	return err
}

// awaitProtected waits for the live volume and a new pass of its standby copy, and checks the data of both.
func (v *protectedVolume) awaitProtected(ctx context.Context, on *testbed.Machine, size float64) error {
	began, other := time.Now(), v.office
	if on == v.office {
		other = v.shop
	}
	for state, node := range map[string]*testbed.Machine{"in use": on, "standby": other} {
		path, err := v.awaitTable(ctx, node, state, func(l listedVolume) bool {
			return l.Volumes[0].Size == size && (node == on || l.Time.After(began))
		})
		if err != nil {
			return err
		}
		if data, err := os.ReadFile(path); !bytes.Equal(data, v.table) {
			return errors.Join(fmt.Errorf("%s differs from the database", path), err)
		}
	}
	return nil
}
