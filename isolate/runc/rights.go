package runc

import (
	"fmt"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/gpu"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// Rights are what containers may do: what they get unasked, and the most that they
// may ask for in their LinuxInfo and RLimitInfo.
type Rights struct {
	// Effective are the capabilities of a container that asks for none
	// [Docker's, without MKNOD, and without NET_RAW in the host's network]; Bounding are
	// all that one may ask for [the same]. Neither has what this process does not hold itself.
	Effective, Bounding *mesos.CapabilityInfo

	SeccompDir     string // seccomp profiles by file name, in Docker's format; "" has none
	SeccompProfile string // that of a container that names none [muster's own list]
	Unconfined     bool   // a container may ask for no filter at all

	ShareIPC bool // a container may share the host's IPC and /dev/shm
	SharePID bool // a container may see, and signal, the processes of the host

	Shm int64 // bytes of a container's /dev/shm, unless it asks for others [64 MB]

	Devices  *mesos.DeviceWhitelist // every container has these, too
	GPUs     [][]string             // device files of each GPU, assigned together; the first identifies it
	GPUAll   []string               // device files that every container with gpus has, too; those that exist
	GPUEdits map[string]*gpu.Edits  // what else the container of a GPU gets, by the GPU's first device file
}

// rights are Rights, checked.
type rights struct {
	Rights
	held      capabilities // by this process
	counted   bool         // file systems bound what containers write: none may say that its files do not count
	effective capabilities
	bounding  capabilities
	devices   []state.Device
	gpus      gpus
}

func newRights(cfg Rights) (*rights, error) {
	r := &rights{Rights: cfg}
	if r.Shm == 0 {
		r.Shm = defaultShm
	}
	var err error
	if r.held, err = ownCapabilities(); err != nil {
		return nil, err
	}
	r.effective, r.bounding = usual&r.held, usual&r.held
	if cfg.Bounding != nil {
		if r.bounding, err = asked("bounding capabilities", cfg.Bounding); err != nil {
			return nil, err
		}
		r.effective &= r.bounding
	}
	if cfg.Effective != nil {
		if r.effective, err = asked("effective capabilities", cfg.Effective); err != nil {
			return nil, err
		}
		if cfg.Bounding == nil {
			r.bounding |= r.effective
		}
	}
	if beyond := r.effective &^ r.bounding; beyond != 0 {
		return nil, fmt.Errorf("effective capabilities: %v are not among the bounding ones, %v", beyond, r.bounding)
	}
	if r.devices, err = allowedDevices(cfg.Devices); err != nil {
		return nil, err
	}
	r.gpus.more, r.gpus.edits = map[string][]state.Device{}, cfg.GPUEdits
	for _, files := range cfg.GPUs {
		devices, err := gpuDevices(files, true)
		if err != nil {
			return nil, err
		}
		r.gpus.all = append(r.gpus.all, devices[0])
		r.gpus.more[devices[0].Path] = devices[1:]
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

// withheld are capabilities that a container in the host's network has not, unless
// this node's settings name them: NET_RAW reads there what all others send, also over
// loopback, and sends in their names.
func (r *rights) withheld(hostNet bool) capabilities {
	if !hostNet || r.Rights.Effective != nil && r.effective.has(unix.CAP_NET_RAW) || r.Rights.Bounding != nil && r.bounding.has(unix.CAP_NET_RAW) {
		return 0
	}
	return 1 << unix.CAP_NET_RAW
}

// of says what a container may do. A nested one shares its parent's namespaces where
// another shares the host's. Errors wrap ErrStart and name the field.
func (r *rights) of(spec *isolate.Spec, root, hostNet bool) (state.Rights, bool, error) {
	c, linux, nested := spec.Container, spec.Container.GetLinuxInfo(), spec.Parent != ""
	out := state.Rights{Devices: r.devices, Privileged: spec.Privileged}
	var effective, bounding capabilities
	var err error
	if spec.Privileged {
		effective, out.Devices, err = r.privileged(linux)
		bounding = effective
	} else {
		effective, bounding, err = r.capabilities(linux, r.withheld(hostNet))
		if err != nil && c.GetType() == mesos.ContainerInfo_DOCKER {
			err = fmt.Errorf("%w (asked for by docker.parameters: cap-add)", err)
		}
	}
	if err != nil {
		return out, false, err
	}
	out.Effective, out.Bounding = effective.names(), bounding.names()
	// The usual ones are root's, as in Docker; those that were asked for are whoever's.
	out.Ambient = !root && !spec.Privileged && (linux.GetEffectiveCapabilities() != nil || linux.GetCapabilityInfo() != nil || r.Rights.Effective != nil)
	if out.Limits, err = rlimits(c.GetRlimitInfo(), r.held, bounding); err != nil {
		return out, false, err
	}
	if err := r.namespaces(linux, nested, &out); err != nil {
		return out, false, err
	}
	if spec.Privileged && linux.GetSeccomp() == nil {
		return out, false, nil
	}
	confined, err := r.confine(linux.GetSeccomp(), bounding, &out)
	return out, confined, err
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: linux_info."+format, append([]any{isolate.ErrStart}, args...)...)
}
