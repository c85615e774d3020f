package config

import (
	"encoding/json"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate/lib/cpuset"
	"muster/offers/extension/device"
	"muster/offers/extension/privilege"
	"muster/offers/mesos"
)

// Isolation holds the settings that define the defaults and limits for this node's containers.
type Isolation struct {
	_                     struct{} `section:"Containers"`
	EffectiveCapabilities string   `key:"effective_capabilities" list:"," unset:"Docker's default set without MKNOD, and without NET_RAW on the host network" example:"NET_RAW,CHOWN" help:"capabilities of containers that request none, as a list such as {} or as Mesos JSON"`
	BoundingCapabilities  string   `key:"bounding_capabilities" list:"," unset:"same as effective_capabilities" help:"capabilities that containers are allowed to request; all allows every capability"`
	SeccompDir            string   `key:"seccomp_config_dir" kind:"dir" unset:"none" help:"directory of seccomp profiles in Docker's format; containers select one by file name"`
	SeccompProfile        string   `key:"seccomp_profile_name" unset:"the built-in profile" help:"seccomp profile for containers that do not select one"`
	Unconfined            bool     `key:"allow_unconfined_seccomp" help:"allow tasks to set seccomp.unconfined, which permits every system call that their capabilities allow"`
	Privileged            bool     `key:"allow_privileged" help:"allow tasks to set docker.privileged, which gives them root access to this machine"`
	PrivilegedRoles       string   `key:"privileged_roles" list:"," unset:"none" example:"kubernetes" help:"resource roles, with their subroles, whose tasks may set docker.privileged without allow_privileged, such as {}"`
	NoSharedPIDs          string   `key:"disallow_sharing_agent_pid_namespace" kind:"switch" default:"on" help:"reject containers that request the host's PID namespace: on or off"`
	NoSharedIPC           string   `key:"disallow_sharing_agent_ipc_namespace" kind:"switch" default:"on" help:"reject containers that request the host's IPC namespace and /dev/shm: on or off"`
	Users                 string   `key:"user_namespaces" kind:"switch" default:"off" help:"map all users in a container, including root, to unprivileged users on the host: on or off"`
	ShmSize               string   `key:"default_container_shm_size" kind:"size" default:"64MB" help:"size of a container's /dev/shm"`
	HostDevices           string   `key:"host_devices" list:"," unset:"none" example:"/dev/ttyUSB0,/dev/bus/usb" help:"devices and directories of devices that containers may request, such as {}"`
	AllowedDevices        string   `key:"allowed_devices" kind:"json" example:"{\"allowed_devices\":[{\"device\":{\"path\":\"/dev/fuse\"},\"access\":{\"read\":true,\"write\":true}}]}" help:"devices available to all containers, as Mesos JSON: {}"`
	GPUs                  string   `key:"nvidia_gpu_devices" list:"," unset:"all" example:"0,1" help:"indexes of the GPUs that make up the gpus resource, as listed by nvidia-smi, such as {}"`
	LimitSwap             string   `key:"cgroups_limit_swap" kind:"switch" default:"on" help:"prevent containers from using swap in addition to their memory limit: on or off"`
	CapCPU                string   `key:"cgroups_enable_cfs" kind:"switch" default:"off" help:"cap containers at their allocated CPU time even when CPUs are idle, unless they set their own limit: on or off"`
	CPUs                  string   `key:"cpuset_cpus" list:"," unset:"all" example:"0-3,8" help:"CPUs that containers may run on, such as {}; also sets the agent's cpus resource, unless resources overrides it"`
	Mems                  string   `key:"cpuset_mems" list:"," unset:"all" help:"NUMA nodes whose memory containers may use, in the same format as cpuset_cpus"`
	PidsLimit             int      `key:"pids_limit" unset:"4096; in Compose projects, up to 32768" help:"maximum number of processes and threads per container; a custom executor gets this number for each of its tasks"`
	CgroupRoot            string   `key:"cgroups_root" default:"muster" example:"muster.slice/tasks" help:"parent cgroup of containers, such as {}"`
	SeparateRevocable     bool     `key:"cgroups_separate_revocable" default:"true" help:"run containers with revocable CPUs next to cgroups_root instead of in it, where they delay other tasks less; has no effect while cgroups_root has a memory limit, and bypasses its other limits"`
}

// ParseCPUSet parses a cpuset list such as "0-3,8". The result is sorted and has no duplicates. It is nil for "".
func (Isolation) ParseCPUSet(name, list string) ([]int, error) {
	numbers, err := cpuset.Parse(list)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return numbers, nil
}

// ParseSwitch parses an on/off setting that defaults to on.
func (Isolation) ParseSwitch(name, value string) (bool, error) { return onOff(name, value, true) }

// UsesUserNamespaces parses the setting user_namespaces.
func (i Isolation) UsesUserNamespaces() (bool, error) {
	return onOff("user_namespaces", i.Users, false)
}

// EnforcesCPUQuota parses the setting cgroups_enable_cfs.
func (i Isolation) EnforcesCPUQuota() (bool, error) {
	return onOff("cgroups_enable_cfs", i.CapCPU, false)
}

// RequestableDevices parses the setting host_devices.
func (i Isolation) RequestableDevices() (device.List, error) {
	list, err := device.ParseList(i.HostDevices)
	if err != nil {
		return "", fmt.Errorf("%w: host_devices: %w", ErrConfig, err)
	}
	return list, nil
}

// PermittedDevices returns the paths in host_devices and allowed_devices.
func (i Isolation) PermittedDevices() (device.List, error) {
	list, err := i.RequestableDevices()
	if err != nil || i.AllowedDevices == "" {
		return list, err
	}
	paths, common := list.Paths(), new(mesos.DeviceWhitelist)
	if err := mesos.UnmarshalSetting(i.AllowedDevices, common); err != nil {
		return "", fmt.Errorf("%w: allowed_devices: %w", ErrConfig, err)
	}
	for _, d := range common.GetAllowedDevices() {
		paths = append(paths, path.Clean(d.GetDevice().GetPath()))
	}
	return device.ListOf(paths), nil
}

// RolesWithPrivilege parses the setting privileged_roles.
func (i Isolation) RolesWithPrivilege() (privilege.Roles, error) {
	roles, err := privilege.Parse(i.PrivilegedRoles)
	if err != nil {
		return nil, fmt.Errorf("%w: privileged_roles: %q: %w", ErrConfig, i.PrivilegedRoles, err)
	}
	return roles, nil
}

// ContainerEnvironment parses the setting executor_environment_variables.
func (c Config) ContainerEnvironment() (map[string]string, error) {
	if c.ExecutorEnvironment == "" {
		return nil, nil
	}
	var env map[string]string
	if err := json.Unmarshal([]byte(c.ExecutorEnvironment), &env); err != nil {
		return nil, fmt.Errorf("%w: executor_environment_variables: want JSON as {\"NAME\":\"value\"}: %w", ErrConfig, err)
	}
	for name, value := range env {
		if name == "" || strings.ContainsAny(name, "=\x00") || strings.Contains(value, "\x00") {
			return nil, fmt.Errorf("%w: executor_environment_variables: %q has an invalid name or value", ErrConfig, name)
		}
	}
	return env, nil
}

// Images holds the settings for pulling and garbage-collecting container images.
type Images struct {
	_        struct{} `section:"Images and volumes"`
	Registry string   `key:"docker_registry" kind:"url" unset:"https://index.docker.io" help:"default image registry: https://HOST[/PREFIX], http://HOST[/PREFIX], or a directory of docker save archives and OCI layouts"`
	Insecure string   `key:"insecure_registries" list:"," unset:"none" example:"a:5000,b" help:"image registries that may use plain HTTP or an unverified certificate, such as {}, and private addresses allowed for a registry's token service or storage; loopback may always use HTTP"`
	Auth     string   `key:"docker_config" kind:"jsonfile" unset:"none" help:"image registry credentials: the path of the file that docker login writes, or its JSON content"`
	GC       string   `key:"image_gc_config" kind:"json" unset:"delete while less than 10 % of the disk is free" help:"policy for deleting unused images, as Mesos JSON or the path of a JSON file"`

	DownloadRate string `key:"image_download_rate" kind:"size" default:"0B" example:"2MB" help:"limit on the bytes per second that this node downloads for images and cached files from outside its site, such as {}; 0B means no limit"`
}

// ImageDir returns the directory of the image store.
func (c Config) ImageDir() string { return filepath.Join(c.Dir, "images") }
