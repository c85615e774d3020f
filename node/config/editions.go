package config

import "time"

// Edition identifies the defaults of a cluster that this release creates. A cluster keeps its edition for life, so
// neither an upgrade nor a new node changes its behavior. Clusters from before the editions have 0.
const Edition = 1

// EditionDefaults returns the settings whose defaults in an edition differ from those in their tags.
func EditionDefaults(edition int) map[string]string {
	if edition < 1 {
		return nil
	}
	return map[string]string{
		"oversubscription": "auto", "cgroups_separate_revocable": "true", "lost_volumes": WaitForLostVolumes,
	}
}

// EnforcesAllLimits reports whether deployers are limited in the resources that had no limit before the editions.
func EnforcesAllLimits(edition int) bool { return edition >= 1 }

// DefaultAlertDelay returns the delay of a new webhook for a chat service or Alertmanager. It outlasts a reboot.
func DefaultAlertDelay(edition int) time.Duration {
	if edition < 1 {
		return 0
	}
	return 2 * time.Minute
}

// EncryptsRecords reports whether stored passwords are encrypted from the start. Older clusters may need to downgrade.
func EncryptsRecords(edition int) bool { return edition >= 1 }

// ProtectsPublicNames reports whether the names that workers and groups choose are kept from passing as the names of
// public hosts and images.
func ProtectsPublicNames(edition int) bool { return edition >= 1 }
