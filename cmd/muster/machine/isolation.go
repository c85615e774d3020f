package machine

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/isolate/runc"
	"muster/node/config"
	"muster/offers/mesos"
)

// parseOnlineSet parses a list of CPUs or NUMA nodes, and checks that all of them are listed in the sysfs file.
func parseOnlineSet(name, list, file string) ([]int, error) {
	want, err := config.Isolation{}.ParseCPUSet(name, list)
	if err != nil || len(want) == 0 {
		return nil, err
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	online := strings.TrimSpace(string(text))
	have, err := config.Isolation{}.ParseCPUSet(file, online)
	if err != nil {
		return nil, err
	}
	for _, n := range want {
		if !slices.Contains(have, n) {
			return nil, fmt.Errorf("%s: %q includes %d, but this machine has only %s", name, list, n, online)
		}
	}
	return want, nil
}

// isolation converts the isolation settings to the defaults and limits of the container driver.
func isolation(s config.Isolation) (runc.Config, error) {
	c := runc.Config{Pids: int64(s.PidsLimit), SeparateRevocable: s.SeparateRevocable, Rights: runc.Privileges{
		SeccompDir: s.SeccompDir, SeccompProfile: s.SeccompProfile,
	}}
	if s.PidsLimit < 0 {
		return c, fmt.Errorf("pids_limit: %d is negative", s.PidsLimit)
	}
	if s.SeccompProfile != "" && s.SeccompDir == "" {
		return c, fmt.Errorf("seccomp_profile_name: %q requires seccomp_config_dir to be set", s.SeccompProfile)
	}
	if c.Cgroup = strings.Trim(s.CgroupRoot, "/"); c.Cgroup != "" && !filepath.IsLocal(c.Cgroup) {
		return c, fmt.Errorf("cgroups_root: %q is not a valid cgroup path", s.CgroupRoot)
	}
	var err error
	if c.CPUs, err = parseOnlineSet("cpuset_cpus", s.CPUs, "/sys/devices/system/cpu/online"); err != nil {
		return c, err
	}
	if c.Mems, err = parseOnlineSet("cpuset_mems", s.Mems, "/sys/devices/system/node/online"); err != nil {
		return c, err
	}
	if c.Rights.Effective, err = parseCapabilities("effective_capabilities", s.EffectiveCapabilities); err != nil {
		return c, err
	}
	if c.Rights.Bounding, err = parseCapabilities("bounding_capabilities", s.BoundingCapabilities); err != nil {
		return c, err
	}
	if c.Rights.Shm, err = parseSize("default_container_shm_size", s.ShmSize); err != nil {
		return c, err
	}
	if s.AllowedDevices != "" {
		c.Rights.Devices = new(mesos.DeviceWhitelist)
		if err := mesos.UnmarshalSetting(s.AllowedDevices, c.Rights.Devices); err != nil {
			return c, fmt.Errorf("allowed_devices: %w", err)
		}
	}
	if c.Rights.HostDevices, err = s.RequestableDevices(); err != nil {
		return c, err
	}
	if c.Users, err = s.UsesUserNamespaces(); err != nil {
		return c, err
	}
	if c.CapCPU, err = s.EnforcesCPUQuota(); err != nil {
		return c, err
	}
	for _, o := range []struct {
		name, value string
		off         *bool
	}{
		{"disallow_sharing_agent_pid_namespace", s.NoSharedPIDs, &c.Rights.SharePID},
		{"disallow_sharing_agent_ipc_namespace", s.NoSharedIPC, &c.Rights.ShareIPC},
		{"cgroups_limit_swap", s.LimitSwap, &c.Swap},
	} {
		on, err := s.ParseSwitch(o.name, o.value)
		if err != nil {
			return c, err
		}
		*o.off = !on
	}
	return c, nil
}

// parseCapabilities parses a list such as "CHOWN,KILL" (the CAP_ prefix is optional), "all", "none", or Mesos's JSON.
// It returns nil for an empty string.
func parseCapabilities(setting, text string) (*mesos.CapabilityInfo, error) {
	info := new(mesos.CapabilityInfo)
	var names []string
	switch text = strings.TrimSpace(text); {
	case text == "":
		return nil, nil
	case text == "none":
	case text == "all":
		for number, name := range mesos.CapabilityInfo_Capability_name {
			if number != 0 {
				names = append(names, name)
			}
		}
		slices.Sort(names)
	case strings.HasPrefix(text, "{"):
		var list struct {
			Capabilities []string `json:"capabilities"`
		}
		d := json.NewDecoder(strings.NewReader(text))
		d.DisallowUnknownFields()
		if err := d.Decode(&list); err != nil {
			return nil, fmt.Errorf("%s: %w", setting, err)
		}
		names = list.Capabilities
	default:
		names = strings.Split(text, ",")
	}
	for _, name := range names {
		name = strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(name)), "CAP_")
		number, ok := mesos.CapabilityInfo_Capability_value[name]
		if !ok || number == 0 {
			return nil, fmt.Errorf("%s: unknown capability %q", setting, name)
		}
		info.Capabilities = append(info.Capabilities, mesos.CapabilityInfo_Capability(number))
	}
	return info, nil
}

// parseSize parses the value of a setting, which must be empty or a positive size, and returns it in bytes.
func parseSize(key, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if n, err := mesos.ParseBytes(text); err == nil && n > 0 {
		return n, nil
	}
	return 0, fmt.Errorf("%s: invalid size %q: expecting a value such as 64MB", key, text)
}
