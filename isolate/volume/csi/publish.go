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

// callTimeout limits one call that changes a volume. Formatting a large disk can take minutes.
const callTimeout = 2 * time.Minute

// prepareVolume mounts the n-th CSI volume of a container on the host, and adds it to spec.
func (s *Step) prepareVolume(ctx context.Context, spec *isolate.Spec, n int, v volumeRequest) error {
	v.Container = string(spec.ID)
	v.Task = cmp.Or(variable(spec.Env, "MESOS_TASK_ID"), variable(spec.Env, "MESOS_EXECUTOR_ID"))
	dir, target := s.mountDir(v.Plugin), fmt.Sprintf("targets/%s-%d", spec.ID, n)
	source := filepath.Join(dir, target)
	// A container that restarts while its volume is still mounted needs neither the leader nor the plugin. After a
	// reboot it must claim the volume again, because the node may have been declared gone.
	r, _ := s.get(spec.ID)
	published := slices.ContainsFunc(r.Mounts, func(m mount) bool { return m.Target == target && m.Published })
	if !published || !isLiveMount(source) {
		if err := retry(ctx, func() error { return s.claimAndPublish(ctx, spec.ID, v, target) }); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(spec.Volumes, func(other isolate.Volume) bool { return other.Target == v.target }) {
		return fmt.Errorf("another volume is mounted at %q", v.target)
	}
	spec.Volumes = append(slices.Clip(spec.Volumes), isolate.Volume{
		Source: source, Within: dir, Target: v.target, ReadOnly: v.ReadOnly, Device: v.Capability.Block,
	})
	if v.Capability.AccessMode == protocol.SingleNodeWriter && !v.ReadOnly && !v.Capability.Block && !runsAsRoot(spec) {
		spec.ChownDirs = append(slices.Clip(spec.ChownDirs), source) // a new file system is writable only by root
	}
	return nil
}

func runsAsRoot(spec *isolate.Spec) bool {
	if spec.Root != nil && spec.Root.User != nil {
		return spec.Root.User.UID == 0
	}
	return spec.User == "" || spec.User == "root"
}

// retry repeats try until it succeeds, or has failed for longer than its last error allows.
func retry(ctx context.Context, try func() error) error {
	// Time each kind of error separately, so that a slow attach does not shorten the wait for the device.
	since := map[time.Duration]time.Time{}
	retry := backoff.Backoff{Min: retryInterval / 4, Max: 4 * retryInterval}
	for {
		err := try()
		if err == nil {
			return nil
		}
		wait := protocol.AsError(err).Wait
		if since[wait].IsZero() {
			since[wait] = time.Now()
		}
		if time.Since(since[wait]) >= wait {
			return err
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return context.Cause(ctx)
		}
	}
}

func (s *Step) claimAndPublish(ctx context.Context, id isolate.ID, v volumeRequest, target string) error {
	plugin, err := s.findPlugin(ctx, v.Plugin, protocol.Node)
	if err != nil {
		return err
	}
	// Store the record first. The leader drops the claims of a container that has none.
	if !s.HoldsVolumes(id) {
		if err := s.update(id, func(*record) {}); err != nil {
			return permanent(err)
		}
	}
	v.NodeID, v.Attaches = plugin.NodeID, plugin.Attaches
	grant, err := s.cluster.Claim(ctx, v.ClaimRequest)
	if err != nil {
		return temporaryIf(err, rpc.Internal, rpc.Unknown)
	}
	stageSecrets, stageErr := s.resolveSecrets(v.stageSecrets)
	publishSecrets, publishErr := s.resolveSecrets(v.publishSecrets)
	if err := cmp.Or(stageErr, publishErr); err != nil {
		return err
	}
	m, staging := mount{Plugin: v.Plugin, ID: grant.ID, Target: target}, ""
	if plugin.Stages {
		m.Stage = stagingPath(grant.ID)
		staging = path.Join(MountPath, m.Stage)
	}
	unlock, err := s.volumes.Lock(ctx, m.key())
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.beginMount(id, m); err != nil {
		return permanent(err)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if plugin.Stages {
		if err := plugin.call(ctx, rpc.NodeStageVolume, &rpc.NodeStageVolumeRequest{
			VolumeId: grant.ID, PublishContext: grant.PublishContext, StagingTargetPath: staging,
			VolumeCapability: grant.Capability.Proto(), Secrets: stageSecrets, VolumeContext: grant.Context,
		}, &rpc.Empty{}); err != nil {
			return temporaryIf(err, rpc.NotFound, rpc.Internal, rpc.Unknown)
		}
	}
	if err := plugin.call(ctx, rpc.NodePublishVolume, &rpc.NodePublishVolumeRequest{
		VolumeId: grant.ID, PublishContext: grant.PublishContext, StagingTargetPath: staging,
		TargetPath: path.Join(MountPath, target), VolumeCapability: grant.Capability.Proto(), Readonly: v.ReadOnly,
		Secrets: publishSecrets, VolumeContext: grant.Context,
	}, &rpc.Empty{}); err != nil {
		return temporaryIf(err, rpc.NotFound, rpc.Internal, rpc.Unknown)
	}
	if dir := s.mountDir(m.Plugin); s.cfg.Dial == nil && !isMountPoint(filepath.Join(dir, target)) {
		if !isMountPoint(dir) { // the task would write to the node's own disk
			return protocol.Errorf(0, "the daemon cannot see the plugin's mounts, because it has changed its mount "+
				"namespace: restart the plugin")
		}
		s.log.Warn("a CSI plugin published a volume without mounting anything", "plugin", m.Plugin, "volume", m.ID)
	}
	m.Published = true
	return permanent(s.setMount(id, m))
}

// beginMount records a mount, and creates the directories that the specification leaves to the orchestrator.
func (s *Step) beginMount(id isolate.ID, m mount) error {
	r, _ := s.get(id)
	if slices.ContainsFunc(r.Mounts, func(o mount) bool { return o.key() == m.key() && o.Target != m.Target }) {
		return errors.New("the container uses the volume twice, by name and by ID")
	}
	if err := s.setMount(id, m); err != nil {
		return err
	}
	dir := s.mountDir(m.Plugin)
	err := os.MkdirAll(filepath.Join(dir, path.Dir(m.Target)), 0o755)
	if stage := filepath.Join(dir, m.Stage); err == nil && !isMountPoint(stage) {
		err = os.MkdirAll(stage, 0o755)
	}
	return err
}

// temporaryIf makes an error with one of the codes worth retrying. Drivers return these codes while a device has not
// appeared yet. Failing the task would detach the volume, and the next task would fail in the same way.
func temporaryIf(err error, codes ...rpc.Code) error {
	if e := protocol.AsError(err); slices.Contains(codes, e.Code) {
		e.Wait = protocol.WaitForDevice
		return e
	}
	return err
}

func permanent(err error) error {
	if err == nil {
		return nil
	}
	return &protocol.Error{Message: err.Error()}
}

func (s *Step) resolveSecrets(all map[string]*mesos.Secret) (map[string]string, error) {
	values := map[string]string{}
	for key, one := range all {
		value, err := s.cfg.Secret(one)
		if err != nil {
			return nil, protocol.Errorf(0, "secret for the key %q: %v", key, err)
		}
		values[key] = strings.TrimSuffix(string(value), "\n")
	}
	return values, nil
}
