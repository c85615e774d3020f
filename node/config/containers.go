package config

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Isolation holds the settings that define the defaults and limits for this node's containers.
type Isolation struct {
	_                     struct{} `section:"Containers"`
	EffectiveCapabilities string   `key:"effective_capabilities" list:"," unset:"Docker's, without MKNOD, and without NET_RAW in the host's network" example:"NET_RAW,CHOWN" help:"capabilities of containers that ask for none, as {}, or Mesos's JSON"`
	BoundingCapabilities  string   `key:"bounding_capabilities" list:"," unset:"the same" help:"the most that containers may ask for; all"`
	SeccompDir            string   `key:"seccomp_config_dir" kind:"dir" unset:"none" help:"directory of seccomp profiles in Docker's format, which containers name by file"`
	SeccompProfile        string   `key:"seccomp_profile_name" unset:"muster's own list" help:"the one of containers that name none"`
	Unconfined            bool     `key:"allow_unconfined_seccomp" help:"tasks may ask for seccomp.unconfined: every system call, as far as their capabilities go"`
	Privileged            bool     `key:"allow_privileged" help:"tasks may ask for docker.privileged, which makes them root on this machine"`
	NoSharedPIDs          string   `key:"disallow_sharing_agent_pid_namespace" kind:"switch" default:"on" help:"refuse containers that want to see the host's processes: on or off"`
	NoSharedIPC           string   `key:"disallow_sharing_agent_ipc_namespace" kind:"switch" default:"on" help:"refuse containers that want to share the host's IPC and /dev/shm: on or off"`
	Users                 string   `key:"user_namespaces" kind:"switch" default:"off" help:"root and all others in a container are nobody on the host: on or off"`
	ShmSize               string   `key:"default_container_shm_size" kind:"size" default:"64MB" help:"size of a container's /dev/shm"`
	AllowedDevices        string   `key:"allowed_devices" kind:"json" example:"{\"allowed_devices\":[{\"device\":{\"path\":\"/dev/fuse\"},\"access\":{\"read\":true,\"write\":true}}]}" help:"devices that all containers have, as Mesos's JSON: {}"`
	GPUs                  string   `key:"nvidia_gpu_devices" list:"," unset:"all" example:"0,1" help:"numbers of the GPUs that the resource gpus stands for, as {} and as nvidia-smi counts them"`
	LimitSwap             string   `key:"cgroups_limit_swap" kind:"switch" default:"on" help:"containers have no swap besides their memory: on or off"`
	CapCPU                string   `key:"cgroups_enable_cfs" kind:"switch" default:"off" help:"containers get no more CPU time than they were allocated, though others leave some, unless their limits say so: on or off"`
	CPUs                  string   `key:"cpuset_cpus" list:"," unset:"all" example:"0-3,8" help:"CPUs that containers run on, as {}; the agent has so many cpus then, unless resources says otherwise"`
	Mems                  string   `key:"cpuset_mems" list:"," unset:"all" help:"NUMA nodes whose memory containers use, in the same form"`
	PidsLimit             int      `key:"pids_limit" default:"4096" help:"processes and threads that a container may have"`
	CgroupRoot            string   `key:"cgroups_root" default:"muster" example:"muster.slice/tasks" help:"cgroup of all containers, as {}"`
}

// Members parses a cpuset list such as "0-3,8". The result is sorted and has no duplicates. It is nil for "".
func (Isolation) Members(name, list string) ([]int, error) {
	if list == "" {
		return nil, nil
	}
	var out []int
	for part := range strings.SplitSeq(list, ",") {
		first, last, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			last = first
		}
		from, err := strconv.ParseUint(first, 10, 16)
		to, errTo := strconv.ParseUint(last, 10, 16)
		if err != nil || errTo != nil || to < from {
			return nil, fmt.Errorf(`%s: %q is no list of numbers as "0-3,8"`, name, list)
		}
		for n := from; n <= to; n++ {
			out = append(out, int(n))
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// On parses an on/off setting that defaults to on.
func (Isolation) On(name, value string) (bool, error) { return onOff(name, value, true) }

// OwnUsers parses the setting user_namespaces.
func (i Isolation) OwnUsers() (bool, error) { return onOff("user_namespaces", i.Users, false) }

// CapsCPU parses the setting cgroups_enable_cfs.
func (i Isolation) CapsCPU() (bool, error) { return onOff("cgroups_enable_cfs", i.CapCPU, false) }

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
			return nil, fmt.Errorf("%w: executor_environment_variables: %q cannot be an environment variable", ErrConfig, name)
		}
	}
	return env, nil
}

// Images holds the settings for pulling and garbage-collecting container images.
type Images struct {
	_        struct{} `section:"Images and volumes"`
	Registry string   `key:"docker_registry" kind:"url" unset:"https://registry-1.docker.io" help:"where images named without a registry are from: https://HOST, http://HOST, or a directory of docker save archives and OCI layouts"`
	Insecure string   `key:"insecure_registries" list:"," unset:"none" example:"a:5000,b" help:"registries that may speak plain HTTP or show any certificate, as {}, and addresses of private networks at which a registry may have its token service or its storage; loopback may speak HTTP"`
	Auth     string   `key:"docker_config" kind:"jsonfile" unset:"none" help:"accounts at registries: the file that docker login writes, or its JSON"`
	GC       string   `key:"image_gc_config" kind:"json" unset:"while less than 10 % of the disk is free" help:"when unused images are removed, as Mesos's JSON or a file of it"`
}

// ImageDir returns the directory of the image store.
func (c Config) ImageDir() string { return filepath.Join(c.Dir, "images") }
