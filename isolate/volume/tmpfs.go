package volume

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
)

// dockerVolume resolves a DOCKER_VOLUME to a tmpfs, a host path or a named volume. As in Docker, the local driver
// creates a tmpfs if it has the option type=tmpfs. Other volume drivers are external plugins and are not supported.
func (s *Step) dockerVolume(d *mesos.Volume_Source_DockerVolume, mode mesos.Volume_Mode) (isolate.Volume, error) {
	options, err := tmpfsOptions(d)
	switch {
	case err != nil:
		return isolate.Volume{}, err
	case options != nil:
		return Tmpfs(*options)
	case path.IsAbs(d.GetName()): // mesos-compose names host paths this way, as Docker allows
		return s.hostPath(d.GetName(), mode)
	}
	return s.namedVolume(d.GetName())
}

// tmpfsOptions returns the mount options for a tmpfs volume, or nil for a volume on disk. It returns an error for an
// unsupported volume driver.
func tmpfsOptions(d *mesos.Volume_Source_DockerVolume) (*string, error) {
	options := make(map[string]string)
	for _, p := range d.GetDriverOptions().GetParameter() {
		options[p.GetKey()] = p.GetValue()
	}
	driver := d.GetDriver()
	local := driver == "local" || driver == ""
	switch {
	case driver == "tmpfs", local && options["type"] == "tmpfs":
	case local && (path.IsAbs(d.GetName()) || len(options) == 0):
		return nil, nil
	default:
		return nil, fmt.Errorf("DOCKER_VOLUME driver %q is not supported: use tmpfs, or local with no options or with type=tmpfs", driver)
	}
	list := strings.Split(options["o"], ",")
	for _, p := range d.GetDriverOptions().GetParameter() {
		switch p.GetKey() {
		case "type", "device", "o":
		default:
			list = append(list, p.GetKey()+"="+p.GetValue())
		}
	}
	return new(strings.Join(list, ",")), nil
}

// memoryOptions lists the tmpfs options that a task may set, each with a pattern for its valid values.
var memoryOptions = map[string]string{
	"size":      `^[0-9]{1,18}[kmg]?$`,
	"nr_inodes": `^[0-9]{1,18}[kmg]?$`,
	"mode":      `^[0-7]{1,4}$`,
	"uid":       `^[0-9]{1,9}$`,
	"gid":       `^[0-9]{1,9}$`,
}

// Tmpfs returns a tmpfs volume with the given options, such as "size=64m,mode=755". The volume is world-writable
// unless the options set a mode. Its content counts towards the container's memory limit. The caller must set Target.
func Tmpfs(options string) (isolate.Volume, error) {
	var v isolate.Volume
	kept := []string{"mode=1777"} // a later mode option overrides this default
	for o := range strings.SplitSeq(options, ",") {
		name, value, _ := strings.Cut(o, "=")
		switch name {
		case "", "rw", "nosuid", "nodev", "exec":
		case "noexec":
			kept = append(kept, name)
		case "ro":
			v.ReadOnly = true
		default:
			pattern, ok := memoryOptions[name]
			if !ok {
				return isolate.Volume{}, fmt.Errorf("tmpfs option %q is not supported", name)
			}
			if value = strings.ToLower(value); !regexp.MustCompile(pattern).MatchString(value) {
				return isolate.Volume{}, fmt.Errorf("tmpfs option %s: invalid value %q", name, value)
			}
			kept = append(kept, name+"="+value)
		}
	}
	text := strings.Join(kept, ",")
	v.Memory = &text
	return v, nil
}

// dockerTmpfs returns the volumes for Docker's tmpfs parameters, such as "/run:size=64m". With noexec, only those
// with the option exec can hold programs. Docker: daemon/oci_linux.go, withMounts.
func dockerTmpfs(d *mesos.ContainerInfo_DockerInfo, noexec bool) ([]isolate.Volume, error) {
	var all []isolate.Volume
	for _, p := range d.GetParameters() {
		if p.GetKey() != "tmpfs" {
			continue
		}
		to, options, _ := strings.Cut(p.GetValue(), ":")
		if noexec && !slices.Contains(strings.Split(options, ","), "exec") {
			options += ",noexec"
		}
		v, err := Tmpfs(options)
		if err == nil && !strings.HasPrefix(to, "/") {
			err = errors.New("not an absolute path")
		}
		if err == nil {
			v.Target, err = CleanTarget(to)
		}
		if err != nil {
			return nil, fmt.Errorf("parameter tmpfs of DockerInfo: %q: %w", p.GetValue(), err)
		}
		all = append(all, v)
	}
	return all, nil
}
