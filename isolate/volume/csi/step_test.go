package csi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/volume/csi/csitest"
	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
	"muster/offers/mesos"
)

func containerOf(t *testing.T, volumes ...string) *mesos.ContainerInfo {
	t.Helper()
	c := &mesos.ContainerInfo{}
	if err := mesos.UnmarshalSetting(`{"type": "MESOS", "volumes": [`+strings.Join(volumes, ",")+`]}`, c); err != nil {
		t.Fatal(err)
	}
	return c
}

func volumeJSON(path, plugin, id, kind, mode string) string {
	return fmt.Sprintf(`{"mode": "RW", "container_path": %q, "source": {"type": "CSI_VOLUME", "csi_volume": {
		"plugin_name": %q, "static_provisioning": {"volume_id": %q,
		"volume_capability": {%q: {}, "access_mode": {"mode": %q}}}}}}`, path, plugin, id, kind, mode)
}

func pluginJSON(name, kind string) string {
	return fmt.Sprintf(`{"mode": "RW", "container_path": "/csi", "source": {"type": "DOCKER_VOLUME", "docker_volume": {
		"driver": "csi-plugin", "name": %q, "driver_options": {"parameter": [{"key": "type", "value": %q}]}}}}`, name, kind)
}

func TestPrecheckRejectsInvalidRequests(t *testing.T) {
	const writer = "SINGLE_NODE_WRITER"
	valid := volumeJSON("/data", "p", "v", "mount", writer)
	for want, volumes := range map[string][]string{
		`plugin name "../p"`:          {volumeJSON("/data", "../p", "v", "mount", writer)},
		`plugin name "a/b"`:           {pluginJSON("a/b", "node")},
		`plugin name ".."`:            {pluginJSON("..", "node")},
		`plugin type "all"`:           {pluginJSON("p", "all")},
		`volume ID ""`:                {volumeJSON("/data", "p", "", "mount", writer)},
		`access mode "UNKNOWN"`:       {volumeJSON("/data", "p", "v", "mount", "UNKNOWN")},
		"requires the mode RO":        {volumeJSON("/data", "p", "v", "mount", "MULTI_NODE_READER_ONLY")},
		"inside /proc":                {volumeJSON("/proc/x", "p", "v", "mount", writer)},
		`"/data": a block volume`:     {volumeJSON("/data", "p", "v", "block", writer)},
		`"/dev/null": a block volume`: {volumeJSON("/dev/null", "p", "v", "block", writer)},
		"the same ID":                 {valid, volumeJSON("/other", "p", "v", "mount", writer)},
		"only one CSI plugin":         {pluginJSON("p", "node"), pluginJSON("q", "node")},
		"cannot use CSI volumes":      {pluginJSON("p", "node"), valid},
	} {
		if _, err := Precheck(containerOf(t, volumes...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	rest, err := Precheck(containerOf(t, valid, `{"mode": "RO", "container_path": "/a", "host_path": "/a"}`))
	if err != nil || len(rest.GetVolumes()) != 1 || rest.Volumes[0].GetHostPath() != "/a" {
		t.Errorf("got %v, %v, want only the host path", rest, err)
	}
}

func newStep(t *testing.T, cfg Config) *Step {
	t.Helper()
	cfg.Dir = filepath.Join(t.TempDir(), "csi")
	s, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPluginsNeedPermission(t *testing.T) {
	s := newStep(t, Config{})
	err := s.Prepare(t.Context(), &isolate.Spec{ID: "c", Container: containerOf(t, pluginJSON("p", "controller"))})
	if !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "allow_privileged") {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(s.cfg.Dir); !os.IsNotExist(err) {
		t.Errorf("a node without plugins has a CSI directory: %v", err)
	}
}

func TestOnlyNodePluginsArePrivileged(t *testing.T) {
	s := newStep(t, Config{AllowPlugins: true})
	for kind, want := range map[string]bool{"controller": false, "node": true, "both": true} {
		spec := &isolate.Spec{ID: isolate.ID(kind), Container: containerOf(t, pluginJSON("p", kind))}
		if err := s.Prepare(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		if spec.Privileged != want || (spec.Mounter != nil) != want ||
			slices.Contains(spec.Container.GetLinuxInfo().GetEffectiveCapabilities().GetCapabilities(),
				mesos.CapabilityInfo_SYS_ADMIN) != want || !slices.Contains(spec.Env, "CSI_ENDPOINT=unix:///csi/csi.sock") {
			t.Errorf("type %s: got %+v", kind, spec)
		}
	}
}

func TestCleanupNeverDeletesFilesBelowTheMountDirectory(t *testing.T) {
	s := newStep(t, Config{AllowPlugins: true})
	file := filepath.Join(s.mountDir("p"), "targets", "c-0", "data")
	err := errors.Join(s.Prepare(t.Context(), &isolate.Spec{ID: "c",
		Container: containerOf(t, pluginJSON("p", "node"))}),
		os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600), s.Cleanup(t.Context(), "c"))
	if _, statErr := os.Stat(file); err != nil || statErr != nil || s.HoldsVolumes("c") {
		t.Errorf("got %v and %v", err, statErr)
	}
}

func TestOvertakenControllerCallIsRejected(t *testing.T) {
	var storage csitest.Storage
	s := newStep(t, Config{AllowPlugins: true, Dial: func(string) rpc.Caller {
		return func(_ context.Context, method string, _, response proto.Message) error {
			result, err := storage.Call(csitest.Instance{}, method, func(proto.Message) error { return nil })
			if err != nil {
				return err
			}
			body, err := proto.Marshal(result)
			return errors.Join(err, proto.Unmarshal(body, response))
		}
	}})
	if err := s.Prepare(t.Context(), &isolate.Spec{ID: "c",
		Container: containerOf(t, pluginJSON("p", "controller"))}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		term, seq uint64
		accepted  bool
	}{{1, 5, true}, {1, 4, false}, {2, 1, true}, {1, 6, false}, {2, 2, true}} {
		call := protocol.ControllerCall{Plugin: "p", Method: rpc.DeleteVolume,
			Fence: protocol.Fence{Term: c.term, Seq: c.seq}}
		if _, err := s.CallController(t.Context(), call); (err == nil) != c.accepted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
