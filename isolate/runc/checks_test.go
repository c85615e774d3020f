package runc_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"muster/isolate"
	"muster/isolate/reconcile"
)

func TestKeysAreHiddenFromRunningContainers(t *testing.T) {
	b := newBench(t)
	dir, err := os.MkdirTemp("/var", "muster-test-") // containers have their own /tmp
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	defer os.RemoveAll(dir)
	write := func(name string) error { return os.WriteFile(dir+"/"+name, []byte(name+"\n"), 0o644) }
	must(os.Chmod(dir, 0o755), write("replaced"), write("configured"), os.Mkdir(dir+"/granted", 0o755),
		write("granted/file"), os.MkdirAll(dir+"/parent/volume", 0o755))
	b.cfg.Hidden = []string{dir + "/replaced", dir + "/created", dir + "/granted"}
	b.Driver = b.open()
	spec := b.shell("until test -e go; do sleep 0.01; done; cd " + dir +
		"; cat replaced configured created/key granted/file parent/volume/file")
	for _, target := range []string{"/granted", "/parent/volume"} {
		spec.Volumes = append(spec.Volumes, isolate.Volume{Source: dir + "/granted", Target: dir + target, ReadOnly: true})
	}
	b.start(spec)
	if watched, err := b.CoveredPaths(); !slices.Contains(watched, dir+"/created") {
		t.Errorf("the missing path is not among %v (error %v)", watched, err)
	}

	must(os.Remove(dir+"/replaced"), write("replaced"), os.Mkdir(dir+"/created", 0o755), write("created/key"))
	b.cfg.Hidden = append(b.cfg.Hidden, dir+"/configured", dir+"/parent")
	b.Driver = b.open()
	check := b.Checks()[reconcile.HiddenPaths]
	must(check(func(_ string, repair func() error) error { return repair() }))
	must(check(func(drift string, _ func() error) error { return errors.New("repeated repair: " + drift) }))
	must(os.WriteFile(spec.Sandbox+"/go", nil, 0o644))
	b.wait(spec)
	if got := b.output(spec); got != "granted/file\ngranted/file\n" {
		t.Errorf("the container read %q, want only its two volumes", got)
	}
}

func TestHostsFilesOfRunningContainersAreUpdated(t *testing.T) {
	for kind, want := range map[string]string{"no image": "new", "image": "new", "read-only": "new", "volume": "outdated"} {
		t.Run(kind, func(t *testing.T) {
			b := newBench(t)
			spec, hosts := b.shell("sleep 1000"), layer(t, map[string]string{"hosts": "outdated"})+"/hosts"
			if kind != "no image" {
				spec = b.image("sleep 1000")
				spec.Root.ReadOnly = kind != "image"
			}
			if kind == "volume" {
				spec.Volumes = []isolate.Volume{{Source: hosts, Target: "/etc/hosts", ReadOnly: true}}
			}
			spec.Network = &isolate.Network{Files: map[string]string{"hosts": hosts}}
			path := fmt.Sprintf("/proc/%d/root/etc/hosts", b.start(spec).PID)
			check := b.HostsCheck(func(string) (string, error) { return "new", nil })
			err := errors.Join(check(func(_ string, repair func() error) error { return repair() }),
				check(func(drift string, _ func() error) error { return errors.New("repeated repair: " + drift) }))
			if got, readErr := os.ReadFile(path); err != nil || string(got) != want {
				t.Errorf("got %q and %v, want %q", got, errors.Join(err, readErr), want)
			}
			if err := os.WriteFile(path, nil, 0); (err == nil) != (kind == "image") {
				t.Errorf("write through the container's mount: got %v", err)
			}
		})
	}
}
