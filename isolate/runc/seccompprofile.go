package runc

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"muster/isolate"
	"muster/isolate/runc/seccomp"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// selectSeccompFilter chooses the container's seccomp filter and stores it in out. The result confined is false if the
// container runs without a filter. Mesos: src/slave/containerizer/mesos/isolators/linux/seccomp.cpp.
func (r *rights) selectSeccompFilter(linux *mesos.LinuxInfo, caps grant, out *state.Privileges) (confined bool, err error) {
	s, name := linux.GetSeccomp(), r.SeccompProfile
	switch {
	case s.GetUnconfined() && s.ProfileName != nil:
		return false, invalid("seccomp: profile_name and unconfined cannot both be set")
	case s.GetUnconfined() && !r.Unconfined:
		return false, invalid("seccomp: unconfined is not allowed on this node (setting allow_unconfined_seccomp)")
	case s.GetUnconfined():
		return false, nil
	case s != nil && s.GetProfileName() == "":
		return false, invalid("seccomp: needs a profile_name, or unconfined")
	case s != nil:
		name = s.GetProfileName()
	}
	if !seccomp.Available && name != "" {
		return false, invalid("seccomp: not supported on this node's architecture, %s", runtime.GOARCH)
	}
	if name == "" {
		return seccomp.Available, r.useDefaultFilter(caps.requested, out)
	}
	filter, err := r.profile(name, caps.bounding)
	if err != nil {
		return false, fmt.Errorf("%w: linux_info.seccomp.profile_name: %w", isolate.ErrStart, err)
	}
	out.Filter = r.protectQuota(filter)
	return true, nil
}

// useDefaultFilter stores the filter of the default profile in out.
func (r *rights) useDefaultFilter(caps capabilities, out *state.Privileges) error {
	filter, err := seccomp.Default(caps.names())
	if err != nil {
		return err
	}
	out.Filter = r.protectQuota(filter)
	out.KeyringDenied = seccomp.Available
	return nil
}

func (r *rights) protectQuota(filter []byte) []byte {
	if !r.projectQuotas {
		return filter
	}
	return seccomp.WithQuotaProtection(filter)
}

// profile compiles the named profile in SeccompDir for a container with the given capabilities.
func (r *rights) profile(name string, caps capabilities) ([]byte, error) {
	if r.SeccompDir == "" {
		return nil, fmt.Errorf("seccomp profile %q: this node has no profile directory configured", name)
	}
	dir, err := os.OpenRoot(r.SeccompDir)
	if err != nil {
		return nil, fmt.Errorf("seccomp profiles: %w", err)
	}
	defer dir.Close()
	body, err := dir.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("seccomp profile %q: %w", name, errors.Unwrap(err))
	}
	filter, err := seccomp.Compile(mesos.Text(body), caps.names())
	if err != nil {
		return nil, fmt.Errorf("seccomp profile %q: %w", name, err)
	}
	return filter, nil
}
