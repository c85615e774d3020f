package runc

import (
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

const defaultShm = 64 << 20

// namespaces decides which PID and IPC namespaces the container shares with the host or its parent.
// Mesos: src/slave/containerizer/mesos/isolators/namespaces/{ipc,pid}.cpp.
func (r *rights) namespaces(linux *mesos.LinuxInfo, nested bool, out *state.Privileges) error {
	switch {
	case linux.GetSharePidNamespace() && nested:
		out.ParentPIDs = true
	case linux.GetSharePidNamespace():
		if !r.SharePID {
			return invalid("share_pid_namespace: sharing the agent's PID namespace is not allowed on this node")
		}
		out.HostPIDs = true
	}
	out.Shm = r.Shm
	out.ParentIPC = nested && linux.GetIpcMode() != mesos.LinuxInfo_PRIVATE
	switch mode := linux.GetIpcMode(); mode {
	case mesos.LinuxInfo_UNKNOWN, mesos.LinuxInfo_PRIVATE: // unset is handled like PRIVATE
		if linux.GetIpcMode() == mesos.LinuxInfo_UNKNOWN && linux != nil && linux.IpcMode != nil {
			return invalid("ipc_mode: UNKNOWN is not a valid mode")
		}
		if linux != nil && linux.ShmSize != nil {
			if linux.GetShmSize() == 0 {
				return invalid("shm_size: 0 MB is invalid; the size must be greater than 0")
			}
			out.Shm = int64(linux.GetShmSize()) << 20
		}
	case mesos.LinuxInfo_SHARE_PARENT:
		if linux.ShmSize != nil {
			return invalid("shm_size: requires ipc_mode PRIVATE")
		}
		if nested {
			return nil
		}
		if !r.ShareIPC {
			return invalid("ipc_mode: sharing the agent's IPC namespace is not allowed on this node")
		}
		out.HostIPC = true
	default:
		return invalid("ipc_mode: %d is not a valid mode", mode)
	}
	return nil
}
