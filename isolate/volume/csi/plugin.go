package csi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/isolate"
	"muster/isolate/lib/backoff"
	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
	"muster/offers/mesos"
)

const (
	socketName = "csi.sock"
	// MountPath is the directory in a node plugin's container below which it stages and publishes volumes.
	MountPath    = "/mnt/csi"
	probeTimeout = 10 * time.Second
)

func (s *Step) preparePlugin(spec *isolate.Spec, r request) error {
	switch {
	case !s.cfg.AllowPlugins:
		return fmt.Errorf("plugin %s may not run on this node: CSI plugins need the setting allow_privileged",
			r.plugin.Name)
	case spec.Parent != "":
		return fmt.Errorf("plugin %s cannot run in a nested container", r.plugin.Name)
	}
	s.mountDirs.Lock()
	defer s.mountDirs.Unlock()
	if err := s.update(spec.ID, func(rec *record) { rec.Plugin, rec.status = r.plugin, nil }); err != nil {
		return err
	}
	defer s.notifyChanged()
	sockets := s.socketDir(spec.ID)
	// A restarted plugin cannot listen while its old socket exists.
	if err := errors.Join(os.RemoveAll(sockets), os.MkdirAll(sockets, 0o700)); err != nil {
		return err
	}
	spec.Volumes = append(slices.Clip(spec.Volumes), isolate.Volume{Source: sockets, Target: r.socketDir})
	spec.ChownDirs = append(slices.Clip(spec.ChownDirs), sockets)
	if variable(spec.Env, "CSI_ENDPOINT") == "" {
		spec.Env = append(slices.Clip(spec.Env), "CSI_ENDPOINT=unix://"+path.Join(r.socketDir, socketName))
	}
	if !r.plugin.Serves(protocol.Node) {
		return nil
	}
	spec.Privileged = true
	grantAllCapabilities(r.rest)
	spec.Mounter = &isolate.Mounter{Source: s.mountDir(r.plugin.Name), Target: MountPath}
	return os.MkdirAll(spec.Mounter.Source, 0o700)
}

// grantAllCapabilities requests every capability. A privileged container gets those that the daemon holds.
func grantAllCapabilities(c *mesos.ContainerInfo) {
	if c.LinuxInfo == nil {
		c.LinuxInfo = &mesos.LinuxInfo{}
	}
	c.LinuxInfo.EffectiveCapabilities = isolate.AllCapabilities()
}

func variable(env []string, name string) string {
	for _, v := range env {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return ""
}

func (s *Step) cleanUpPlugin(id isolate.ID, p protocol.Plugin) error {
	defer s.notifyChanged()
	s.mountDirs.Lock()
	defer s.mountDirs.Unlock()
	if err := errors.Join(os.RemoveAll(s.socketDir(id)), s.removeUnusedMountDir(id, p.Name)); err != nil {
		return err
	}
	return s.deleteRecord(id)
}

// removeUnusedMountDir removes a plugin's mount directory unless a container other than leaving needs it. The caller
// must hold s.mountDirs.
func (s *Step) removeUnusedMountDir(leaving isolate.ID, plugin string) error {
	if s.anyRecord(leaving, func(r *record) bool {
		return r.damaged != nil || r.Plugin != nil && r.Plugin.Name == plugin ||
			slices.ContainsFunc(r.Mounts, func(m mount) bool { return m.Plugin == plugin })
	}) {
		return nil
	}
	return removeMountDir(s.mountDir(plugin))
}

func (s *Step) notifyChanged() { backoff.Wake(s.changed) }

// instance is a plugin container.
type instance struct {
	protocol.PluginStatus
	call rpc.Caller
}

// pluginContainers returns the containers whose plugin satisfies match, the newest first.
func (s *Step) pluginContainers(match func(protocol.Plugin) bool) (ids []isolate.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, r := range s.records {
		if r.Plugin != nil && match(*r.Plugin) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b isolate.ID) int {
		return cmp.Or(s.records[b].Created.Compare(s.records[a].Created), cmp.Compare(a, b))
	})
	return ids
}

// findPlugin returns the newest healthy instance of a plugin that provides a service. There are two instances during an
// update of the plugin.
func (s *Step) findPlugin(ctx context.Context, name, service string) (instance, error) {
	problem := "is not running on this node"
	for _, id := range s.pluginContainers(func(p protocol.Plugin) bool { return p.Name == name && p.Serves(service) }) {
		i := s.probe(ctx, id)
		if i.Problem == "" {
			return i, nil
		}
		problem = "is unhealthy: " + i.Problem
	}
	return instance{}, protocol.Errorf(protocol.WaitForPlugin, "the %s plugin %s %s", service, name, problem)
}

// probe checks a plugin's health. It asks for the plugin's properties only once, because that may be slow.
func (s *Step) probe(ctx context.Context, id isolate.ID) instance {
	r, _ := s.get(id)
	if r.Plugin == nil {
		return instance{Problem: "it has stopped"}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	dial := s.cfg.Dial
	if dial == nil {
		dial = rpc.Dial
	}
	i := instance{protocol.PluginStatus{Plugin: *r.Plugin}, dial(filepath.Join(s.socketDir(id), socketName))}
	var probe rpc.ProbeResponse
	err := i.call(ctx, rpc.Probe, &rpc.Empty{}, &probe)
	switch {
	case err != nil:
	case probe.Ready != nil && !probe.Ready.Value:
		err = errors.New("it reports that it is not ready")
	case r.status != nil:
		i.PluginStatus = *r.status
	default:
		if err = i.describe(ctx); err == nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			if r := s.records[id]; r != nil {
				r.status = new(i.PluginStatus)
			}
		}
	}
	if err != nil {
		i.Problem = err.Error()
	}
	return i
}

// describe fills in the plugin's identity and capabilities.
func (i *instance) describe(ctx context.Context) error {
	var info rpc.GetPluginInfoResponse
	var plugin, controller, node rpc.Capabilities
	// The name is only for display. Drivers that were built without a version fail this call, but work.
	if i.call(ctx, rpc.GetPluginInfo, &rpc.Empty{}, &info) == nil {
		i.Driver = strings.TrimSpace(fmt.Sprintf("%.63s %.63s", info.Name, info.VendorVersion))
	}
	if err := i.call(ctx, rpc.GetPluginCapabilities, &rpc.Empty{}, &plugin); err != nil {
		return err
	}
	if plugin.Has(rpc.PluginControllerService) {
		// Ask a node plugin too. If it responds that volumes need no attaching, they can be used without a controller.
		err := i.call(ctx, rpc.ControllerGetCapabilities, &rpc.Empty{}, &controller)
		if err != nil && (i.Serves(protocol.Controller) || rpc.CodeOf(err).Transient()) {
			return err
		}
		i.Attaches = err != nil && !i.NoAttach || controller.Has(rpc.ControllerPublish)
		i.AttachesReadOnly = controller.Has(rpc.ControllerPublishReadOnly)
		i.Creates = controller.Has(rpc.ControllerCreateDelete)
	} else if i.Type == protocol.Controller {
		return errors.New("it has no controller service")
	}
	if !i.Serves(protocol.Node) {
		return nil
	}
	if err := i.call(ctx, rpc.NodeGetCapabilities, &rpc.Empty{}, &node); err != nil {
		return err
	}
	var about rpc.NodeGetInfoResponse
	err := i.call(ctx, rpc.NodeGetInfo, &rpc.Empty{}, &about)
	if rpc.CodeOf(err) == rpc.Unimplemented && !i.Attaches {
		err = nil // only plugins that attach volumes must implement the call
	}
	i.Stages, i.NodeID = node.Has(rpc.NodeStage), about.NodeId
	i.MaxVolumes, i.Topology = about.MaxVolumesPerNode, about.AccessibleTopology.GetSegments()
	return err
}
