package csi

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate/volume"
	"muster/isolate/volume/csi/protocol"
	"muster/offers/mesos"
)

// PluginDriver marks a container as a plugin. Such a container has a DOCKER_VOLUME with this driver, the plugin's name,
// and the driver option "type". The volume is the directory in which the plugin creates its socket.
const PluginDriver = "csi-plugin"

// request is the CSI part of a ContainerInfo.
type request struct {
	plugin    *protocol.Plugin // nil unless the container is a plugin
	socketDir string           // path in the plugin's container
	volumes   []volumeRequest
	rest      *mesos.ContainerInfo // the container without the above
}

type volumeRequest struct {
	protocol.ClaimRequest
	target                       string
	stageSecrets, publishSecrets map[string]*mesos.Secret
}

func isPlugin(v *mesos.Volume) bool {
	return v.GetSource().GetDockerVolume().GetDriver() == PluginDriver
}
func isVolume(v *mesos.Volume) bool { return v.GetSource().GetType() == mesos.Volume_Source_CSI_VOLUME }
func isCSI(v *mesos.Volume) bool    { return isPlugin(v) || isVolume(v) }

// HasVolumes reports whether a container uses CSI volumes.
func HasVolumes(c *mesos.ContainerInfo) bool { return slices.ContainsFunc(c.GetVolumes(), isVolume) }

// Precheck returns an error if every node would reject the CSI part of a container. Otherwise it returns the rest of
// the container. It does no I/O.
func Precheck(c *mesos.ContainerInfo) (*mesos.ContainerInfo, error) {
	r, err := parseRequest(c)
	return r.rest, err
}

// Declared returns the plugin that a container runs, or nil, and the volumes that it uses. An invalid container has none.
func Declared(c *mesos.ContainerInfo) (plugin *protocol.Plugin, volumes []protocol.ClaimRequest) {
	r, err := parseRequest(c)
	if err != nil {
		return nil, nil
	}
	for _, v := range r.volumes {
		volumes = append(volumes, v.ClaimRequest)
	}
	return r.plugin, volumes
}

func parseRequest(c *mesos.ContainerInfo) (r request, err error) {
	if r.rest = c; !slices.ContainsFunc(c.GetVolumes(), isCSI) {
		return r, nil
	}
	for _, v := range c.GetVolumes() {
		if isPlugin(v) {
			err = r.addPlugin(v)
		} else if isVolume(v) {
			err = r.addVolume(v)
		}
		if err != nil {
			return r, fmt.Errorf("volume at %q: %w", v.GetContainerPath(), err)
		}
	}
	if r.plugin != nil && len(r.volumes) > 0 {
		return r, errors.New("a CSI plugin cannot use CSI volumes")
	}
	r.rest = proto.CloneOf(c)
	r.rest.Volumes = slices.DeleteFunc(r.rest.Volumes, isCSI)
	return r, nil
}

func (r *request) addPlugin(v *mesos.Volume) (err error) {
	if r.plugin != nil {
		return errors.New("a container can run only one CSI plugin")
	}
	source := v.GetSource().GetDockerVolume()
	r.plugin = &protocol.Plugin{Name: source.GetName()}
	for _, option := range source.GetDriverOptions().GetParameter() {
		switch key, value := option.GetKey(), option.GetValue(); {
		case key == "type":
			r.plugin.Type = value
		case key != "attachRequired":
			return fmt.Errorf("the driver %s has no option %q", PluginDriver, key)
		case value != "true" && value != "false":
			return fmt.Errorf("option attachRequired: %q is not true or false", value)
		default:
			r.plugin.NoAttach = value == "false"
		}
	}
	if !r.plugin.Serves(protocol.Node) && !r.plugin.Serves(protocol.Controller) {
		return fmt.Errorf("plugin type %q is not %s, %s or %s", r.plugin.Type, protocol.Node, protocol.Controller,
			protocol.Both)
	}
	if r.socketDir, err = volume.CleanTarget(v.GetContainerPath()); err == nil && !path.IsAbs(r.socketDir) {
		err = errors.New("a plugin's socket directory must be outside the sandbox")
	}
	return errors.Join(err, protocol.CheckName("plugin name", r.plugin.Name))
}

func (r *request) addVolume(v *mesos.Volume) (err error) {
	static := v.GetSource().GetCsiVolume().GetStaticProvisioning()
	capability := static.GetVolumeCapability()
	one := volumeRequest{
		ClaimRequest: protocol.ClaimRequest{
			Plugin: v.GetSource().GetCsiVolume().GetPluginName(), Volume: static.GetVolumeId(),
			ReadOnly: v.GetMode() == mesos.Volume_RO, Context: static.GetVolumeContext(),
			Capability: protocol.Capability{
				AccessMode: protocol.AccessMode(capability.GetAccessMode().GetMode().String()), Block: capability.GetBlock() != nil,
				FSType: capability.GetMount().GetFsType(), MountFlags: capability.GetMount().GetMountFlags(),
			},
		},
		target:       path.Clean(v.GetContainerPath()),
		stageSecrets: static.GetNodeStageSecrets(), publishSecrets: static.GetNodePublishSecrets(),
	}
	if !one.Capability.Block {
		one.target, err = volume.CleanTarget(v.GetContainerPath())
	} else if path.Dir(one.target) != "/dev" || slices.Contains(strings.Fields(standardDevices), path.Base(one.target)) {
		err = errors.New("a block volume needs an unused path in /dev, such as /dev/data")
	}
	for _, other := range r.volumes {
		if other.target == one.target || other.Plugin == one.Plugin && other.Volume == one.Volume {
			return fmt.Errorf("the volume at %q has the same path or the same ID", other.target)
		}
	}
	r.volumes = append(r.volumes, one)
	return errors.Join(err, one.Check())
}

const standardDevices = "null zero full random urandom tty console fd stdin stdout stderr ptmx pts shm mqueue"
