package runc

import (
	"fmt"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/device/gpu"
	"muster/isolate/runc/state"
	"muster/offers/extension/device"
	"muster/offers/mesos"
)

// Privileges configures the privileges that containers get by default, and the most that they may request in LinuxInfo
// and RLimitInfo.
type Privileges struct {
	// Effective is the capability set of a container that requests no capabilities. Bounding is the largest set that a
	// container may request. Both default to Docker's set without MKNOD. On the host network, the default also omits
	// NET_RAW. Capabilities that this process does not hold are never granted.
	Effective, Bounding *mesos.CapabilityInfo

	SeccompDir     string // directory of seccomp profiles in Docker's format; "" if there is none
	SeccompProfile string // profile for containers that specify none (default: muster's default profile)
	Unconfined     bool   // a container may request to run without a seccomp filter

	ShareIPC bool // a container may share the host's IPC and /dev/shm
	SharePID bool // a container may see and signal the host's processes

	Shm int64 // default size of a container's /dev/shm in bytes [64 MB]

	HostDevices device.List // devices that a container may request

	Devices  *mesos.DeviceWhitelist // additional devices for every container
	GPUs     [][]string             // device files of each GPU, assigned together; the first identifies the GPU
	GPUAll   []string               // additional device files for every container with GPUs; missing files are skipped
	GPUEdits map[string]*gpu.Edits  // CDI edits for the container of a GPU, by the GPU's first device file
}

// rights is the validated form of Rights.
type rights struct {
	Privileges
	held          capabilities // capabilities of this process
	projectQuotas bool         // project quotas are enforced, so containers must not change files' project IDs
	effective     capabilities
	bounding      capabilities
	devices       []state.Device
	gpus          gpus
}

func newRights(cfg Privileges) (*rights, error) {
	r := &rights{Privileges: cfg}
	if r.Shm == 0 {
		r.Shm = defaultShm
	}
	var err error
	if r.held, err = ownCapabilities(); err != nil {
		return nil, err
	}
	r.effective, r.bounding = defaultCapabilities&r.held, defaultCapabilities&r.held
	if cfg.Bounding != nil {
		if r.bounding, err = parseCapabilities("bounding capabilities", cfg.Bounding); err != nil {
			return nil, err
		}
		r.effective &= r.bounding
	}
	if cfg.Effective != nil {
		if r.effective, err = parseCapabilities("effective capabilities", cfg.Effective); err != nil {
			return nil, err
		}
		if cfg.Bounding == nil {
			r.bounding |= r.effective
		}
	}
	if beyond := r.effective &^ r.bounding; beyond != 0 {
		return nil, fmt.Errorf("effective capabilities %v are not in the bounding set %v", beyond, r.bounding)
	}
	if r.devices, err = allowedDevices(cfg.Devices); err != nil {
		return nil, err
	}
	r.gpus.companions, r.gpus.edits = map[string][]state.Device{}, cfg.GPUEdits
	for _, files := range cfg.GPUs {
		devices, err := gpuDevices(files, true)
		if err != nil {
			return nil, err
		}
		r.gpus.all = append(r.gpus.all, devices[0])
		r.gpus.companions[devices[0].Path] = devices[1:]
	}
	if r.gpus.common, err = gpuDevices(cfg.GPUAll, false); err != nil {
		return nil, err
	}
	if cfg.SeccompProfile != "" {
		if _, err := r.profile(cfg.SeccompProfile, r.bounding); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// withheld returns the capabilities that a container on the host network does not get, unless the node's settings list
// them explicitly. On the host network, NET_RAW would let a container sniff and spoof the traffic of all other
// processes, including loopback traffic.
func (r *rights) withheld(hostNet bool) capabilities {
	if !hostNet || r.Privileges.Effective != nil && r.effective.has(unix.CAP_NET_RAW) || r.Privileges.Bounding != nil && r.bounding.has(unix.CAP_NET_RAW) {
		return 0
	}
	return netRaw
}

// forSpec returns a container's privileges, and whether it gets a seccomp filter. If the container asks to share a
// namespace, a nested container shares it with its parent, and any other container with the host. Errors wrap ErrStart
// and name the offending field.
func (r *rights) forSpec(spec *isolate.Spec, root, hostNet bool) (state.Privileges, bool, error) {
	c, linux, nested := spec.Container, spec.Container.GetLinuxInfo(), spec.Parent != ""
	out := state.Privileges{Devices: r.commonDevices(), Privileged: spec.Privileged, NewPrivileges: spec.NewPrivileges}
	caps, err := r.grantFor(spec, r.withheld(hostNet))
	if err == nil && spec.Privileged {
		out.Devices, err = hostDevices()
	}
	if err != nil {
		return out, false, err
	}
	if err := r.addRequestedDevices(spec, &out); err != nil {
		return out, false, err
	}
	out.Effective, out.Bounding = caps.effective.names(), caps.bounding.names()
	if !root && caps.anyUser != 0 {
		out.Ambient = true
		out.RootOnly = (caps.effective &^ caps.anyUser).names()
	}
	if out.Limits, err = rlimits(c.GetRlimitInfo(), r.held, caps.bounding); err != nil {
		return out, false, err
	}
	if err := r.namespaces(linux, nested, &out); err != nil {
		return out, false, err
	}
	if spec.Privileged && linux.GetSeccomp() == nil {
		return out, false, nil
	}
	confined, err := r.selectSeccompFilter(linux, caps, &out)
	return out, confined, err
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: linux_info."+format, append([]any{isolate.ErrStart}, args...)...)
}
