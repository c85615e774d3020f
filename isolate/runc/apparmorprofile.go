package runc

import (
	"muster/isolate/reconcile"
	"muster/isolate/runc/apparmor"
)

// loadAppArmorProfile loads the containers' profile if the host has AppArmor. Containers still start if that fails.
func (d *Driver) loadAppArmorProfile() {
	if !apparmor.Needed() {
		return
	}
	d.appArmor = new(apparmor.Loader)
	err := d.appArmor.Load()
	if err == nil {
		return
	}
	if some, listErr := apparmor.HostHasProfiles(); some || listErr != nil {
		d.log.Warn("failed to load the AppArmor profile; the host's profiles may apply inside containers", "err", err)
	}
}

// appArmorProfile returns the profile for a new container, or "" if there is none. checkAppArmor reports a failure.
func (d *Driver) appArmorProfile() string {
	if d.appArmor == nil || d.appArmor.Ensure() != nil {
		return ""
	}
	return apparmor.Profile
}

// checkAppArmor loads the profile if the host has removed it, or still has an earlier daemon's version. The profile is
// not needed on a host without other profiles.
//
// A daemon in a container usually cannot list them, and has logged a warning instead.
func (d *Driver) checkAppArmor(fix reconcile.Fix) error {
	if d.appArmor == nil {
		return nil
	}
	if some, _ := apparmor.HostHasProfiles(); !some || d.appArmor.IsCurrent() {
		return nil
	}
	if apparmor.IsLoaded() {
		return fix("the AppArmor profile "+apparmor.Profile+" may be outdated", d.appArmor.Load)
	}
	return fix("the host's AppArmor profiles apply inside containers, because the profile "+apparmor.Profile+" is missing",
		d.appArmor.Load)
}
