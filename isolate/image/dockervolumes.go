package image

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// ignoredVolumeOptions lists volume options that need no action. A container's mounts never propagate, and there are no
// SELinux labels to change.
var ignoredVolumeOptions = []string{"rw", "z", "Z", "cached", "delegated", "consistent", "nocopy", "private", "rprivate"}

// setVolume parses a volume parameter: [HOST-PATH|NAME:]CONTAINER-PATH[:OPTION,…].
func (o *options) setVolume(v string) error {
	parts := strings.Split(v, ":")
	if len(parts) == 1 && path.IsAbs(v) {
		o.writable = append(o.writable, v)
		return nil
	}
	readOnly := false
	if len(parts) == 3 {
		for option := range strings.SplitSeq(parts[2], ",") {
			readOnly = readOnly || option == "ro"
			if option != "ro" && !slices.Contains(ignoredVolumeOptions, option) {
				return fmt.Errorf("%q: option %q is not supported", v, option)
			}
		}
		parts = parts[:2]
	}
	if len(parts) != 2 || parts[0] == "" || !path.IsAbs(parts[1]) {
		return fmt.Errorf("%q is not /HOST:/CONTAINER[:ro] or NAME:/CONTAINER[:ro]", v)
	}
	o.addVolume(parts[0], parts[1], readOnly)
	return nil
}

// addVolume adds a host path volume, or a named volume if source is not an absolute path.
func (o *options) addVolume(source, target string, readOnly bool) {
	added := &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: &target}
	if readOnly {
		added.Mode = mesos.Volume_RO.Enum()
	}
	if path.IsAbs(source) {
		added.HostPath = &source
	} else {
		added.Source = dockerVolume("local", source)
	}
	o.container.Volumes = append(o.container.Volumes, added)
}

func dockerVolume(driver, name string, options ...*mesos.Parameter) *mesos.Volume_Source {
	return &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: &mesos.Volume_Source_DockerVolume{
		Driver: &driver, Name: &name, DriverOptions: &mesos.Parameters{Parameter: options},
	}}
}

// setMount parses a mount parameter, such as type=bind,source=/HOST,target=/CONTAINER,readonly.
func (o *options) setMount(v string) error {
	kind, source, target, readOnly := "volume", "", "", false
	var memory []*mesos.Parameter
	for option := range strings.SplitSeq(v, ",") {
		name, value, _ := strings.Cut(option, "=")
		switch name {
		case "type":
			kind = value
		case "source", "src":
			source = value
		case "target", "destination", "dst":
			target = value
		case "readonly", "ro":
			readOnly = value != "false" && value != "0"
		case "tmpfs-size", "tmpfs-mode":
			memory = append(memory, &mesos.Parameter{Key: new(strings.TrimPrefix(name, "tmpfs-")), Value: &value})
		case "bind-propagation", "consistency":
			if !slices.Contains(ignoredVolumeOptions, value) {
				return fmt.Errorf("%q: %s is not supported", v, option)
			}
		default:
			return fmt.Errorf("%q: %q is not supported", v, cmp.Or(name, option))
		}
	}
	switch {
	case !path.IsAbs(target):
		return fmt.Errorf("%q has no target=/CONTAINER", v)
	case kind == "tmpfs":
		o.container.Volumes = append(o.container.Volumes, &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: &target, Source: dockerVolume("tmpfs", "tmpfs", memory...)})
	case kind == "volume" && source == "":
		o.writable = append(o.writable, target)
	case kind == "volume" && !path.IsAbs(source), kind == "bind" && path.IsAbs(source):
		o.addVolume(source, target, readOnly)
	default:
		return fmt.Errorf("%q is not a mount of type bind, volume or tmpfs", v)
	}
	return nil
}
