package versions

import (
	"maps"
	"slices"

	"muster/offers/registry/gate"
)

// Release is one row of the table.
type Release struct {
	Name    string
	Format  gate.Format
	Edition Edition // of the clusters that it creates

	Features       []string   // those that need Format
	StoredSettings []string   // the keys that a profile may set only with Format
	Defaults       []*Default // those that Edition changes
}

// Edition numbers the sets of defaults. Each edition includes the earlier ones.
type Edition int

// Default is a behavior that only new clusters have, and those that adopt it.
type Default struct {
	Summary  string            // describes the new behavior to an admin who considers adopting it
	Settings map[string]string // values that replace those in the tags of config.Config; they must be storable
}

// The defaults of edition 1.
var (
	Oversubscription = &Default{
		Summary:  "Nodes offer their idle capacity to revocable tasks, which run in a separate cgroup",
		Settings: map[string]string{"oversubscription": "auto", "cgroups_separate_revocable": "true"},
	}
	WaitForLostVolumes = &Default{
		Summary:  "An instance whose volume is lost waits for a restore or a wipe, instead of starting empty",
		Settings: map[string]string{"lost_volumes": "wait"},
	}
	SharedLimits     = &Default{Summary: "Groups cannot exceed their shares of image data, definitions, ports and hosts"}
	EncryptedRecords = &Default{
		Summary: "Stored passwords are encrypted, so a restore elsewhere needs the key from `muster secret key export`",
	}
	PrivateGroupImages = &Default{
		Summary: "Only the services and jobs that already do so may give a group's pushed image more access than the group has",
	}
	ApprovedHostNames = &Default{
		Summary: "A worker with a dot in its name loses it at its certificate's next renewal, unless it has the label tls-name",
	}
	DelayedAlerts = &Default{Summary: "New webhooks for chat services and Alertmanager have a delay of two minutes"}
)

// GroupShares is a default of edition 2.
var GroupShares = &Default{
	Summary: "Groups share the nodes by weight, nodes are held for their waiting tasks, and job priorities apply " +
		"within a group",
}

// RelatedTasks is a default of edition 2.
var RelatedTasks = &Default{
	Summary: "Tasks with startTogether restart together, and each successful run starts its dependents with its parameters",
}

// RevocableWork is a default of edition 2.
var RevocableWork = &Default{
	Summary: "Revocable jobs do not count toward their group's quota, and other tasks avoid the nodes where they would " +
		"evict a task, even if that spreads a service less",
}

// AllowedJobs is a default of edition 2.
var AllowedJobs = &Default{Summary: "A group in allowFrom includes its jobs and frameworks, even if it is not isolated"}

// KubernetesBaseline is a default of edition 2.
var KubernetesBaseline = &Default{
	Summary: "New Kubernetes clusters enforce Pod Security's baseline, keep groups' images from other namespaces, " +
		"give pods default requests under a quota, and serve metrics without metrics-server",
}

// DirectClients is a default of edition 2.
var DirectClients = &Default{
	Summary:  "Containers have IPv6 where their machine does, and published ports keep their clients' addresses and ports",
	Settings: map[string]string{"container_ipv6": "true", "port_forwarding": "auto"},
}

// HoldOutages is a default of edition 2.
var HoldOutages = &Default{
	Summary: "While over a quarter of the nodes, and at least eight, are unresponsive, the leader waits up to 15 " +
		"minutes longer before it marks them unreachable, and then does so gradually",
}

// ExpireIdleVIPs is a default of edition 2.
var ExpireIdleVIPs = &Default{Summary: "A deleted service, or a VIP label without tasks, loses its virtual IP after 14 days"}

// GroupVariables is a default of edition 2.
var GroupVariables = &Default{
	Summary: "The deployers of a group share their frameworks' variables, except those who already have their own. " +
		"An affected single sign-on user must log in first to keep them",
}

// GoogleDomains is a default of edition 2.
var GoogleDomains = &Default{
	Summary: "New single sign-on rules for Google must name a domain with the claim hd, or a single account",
}

// OpenVoterAPIs is a default of edition 3. Each node decides from its membership whether the setting applies to it.
var OpenVoterAPIs = &Default{
	Summary: "In a secured cluster, every node that may vote opens port 5050 to other machines, which need TLS and " +
		"credentials. Workers and gateways stay on loopback",
	Settings: map[string]string{"api": "[::]:5050"},
}

// CompleteRestores is a default of edition 3.
var CompleteRestores = &Default{
	Summary: "Scheduled backups write all volumes of a writer to one file, and a backup, restore or recovery that " +
		"lacks one of them needs --single-volume, instead of only causing a warning",
}

// CompleteDeletions is a default of edition 3.
var CompleteDeletions = &Default{
	Summary: "`compose down --volumes` also moves the standby and retained copies of shared volumes to the trash",
}

// UnplaceableRuns is a default of edition 3.
var UnplaceableRuns = &Default{
	Summary: "A command that waits for a job's run fails if no node can ever run it, or it exceeds its group's whole quota",
}

// GroupTurns is a default of edition 3.
var GroupTurns = &Default{
	Summary: "A group's runs of equal priority take turns, and work in a group's own resource role competes as that " +
		"group, unless the role has a weight or a quota",
}

// GroupRuns is a default of edition 3.
var GroupRuns = &Default{
	Summary: "For a group's user, `muster run` resolves short DNS names in that group, and fails if a task exceeds the " +
		"whole quota",
}

// CompleteSweeps is a default of edition 3.
var CompleteSweeps = &Default{Summary: "A failed item does not stop the other items of its run, unless maxFailed is set"}

// WorkloadLogs is a default of edition 3.
var WorkloadLogs = &Default{
	Summary: "Scripts that read a workload's logs get standard error and the output of replaced tasks too, as terminals do",
}

// DockerUserRules is a default of edition 3. An earlier cluster may rely on Docker's policy to keep host ports closed.
var DockerUserRules = &Default{
	Summary: "Nodes that run Docker add rules to its chain DOCKER-USER, so its firewall no longer blocks tasks and " +
		"their host ports",
	Settings: map[string]string{"docker_user_rules": "true"},
}

// StableUpdates is a default of edition 3.
var StableUpdates = &Default{
	Summary: "An update keeps the old instances until the new version has stayed ready for min_ready_time, and a " +
		"command fails if its deployment cannot finish",
}

// StartChecks is a default of edition 3.
var StartChecks = &Default{Summary: "The health checks of a starting instance run every two seconds"}

// MovedTags is a default of edition 3.
var MovedTags = &Default{
	Summary: "Deploying an unchanged service file restarts the service if another image was pushed under its tag",
}

// QuotaLimits is a default of edition 3.
var QuotaLimits = &Default{
	Summary: "In a group with a quota, a container without a limit for CPUs or memory gets one instead of being rejected",
}

// BatchJobs is a default of edition 3.
var BatchJobs = &Default{Summary: "New tasks of jobs yield the CPU to services, unless the job sets cpuClass: service"}

// Releases lists the releases that changed the format or the defaults, oldest first. Only the last row may be edited.
var Releases = []Release{
	{Name: "0.1.0", Format: gate.V0, Features: []string{"services and jobs"}},
	{Name: "0.2.0", Format: gate.V1, Features: []string{"pods, custom executors and external volumes"}},
	{Name: "0.3.0", Format: gate.V3, Features: []string{
		"the cluster network", "service modes", "secrets", "group volumes, moves and backups", "pushed images",
	}},
	{Name: "0.4.0", Format: gate.V4, Features: []string{
		"secured clusters", "node pools and stored settings", "upgrades", "volume generations",
	}},
	{
		Name: "0.5.0", Format: gate.V5, Edition: 1,
		Features: []string{
			"single sign-on", "encrypted values", "standby copies", "groups' frameworks and egress rules", "temporary nodes",
			"parallel jobs", "paced settings", "Compose projects of edition 2",
		},
		Defaults: []*Default{
			Oversubscription, WaitForLostVolumes, SharedLimits, EncryptedRecords, PrivateGroupImages, ApprovedHostNames,
			DelayedAlerts,
		},
	},
	{
		Name: "0.6.0", Format: gate.V6, Edition: 2,
		Features: []string{
			"adopting the defaults of a later release", "the setting dns in profiles", "weights of groups",
			"results of dependencies", "readiness checks with a command", "groups of Kubernetes namespaces",
			"the Docker parameters gpus, pid and timezone-file",
			"ranges of published ports", "IPv6 in egress rules", "logins in several groups at once",
		},
		StoredSettings: []string{"dns", "container_ipv6", "port_forwarding"},
		Defaults: []*Default{
			GroupShares, RelatedTasks, RevocableWork, AllowedJobs, KubernetesBaseline, DirectClients, HoldOutages,
			ExpireIdleVIPs, GroupVariables, GoogleDomains,
		},
	},
	{
		Name: "0.7.0", Format: gate.V7, Edition: 3,
		Features: []string{
			"promoting a worker", "constraints on muster.arch", "short names of pushed images",
			"the settings api, docker_user_rules and min_ready_time in profiles", "the field cpuClass",
		},
		StoredSettings: []string{"api", "docker_user_rules", "min_ready_time"},
		Defaults: []*Default{
			OpenVoterAPIs, CompleteRestores, CompleteDeletions, DockerUserRules, StableUpdates, StartChecks,
			MovedTags, QuotaLimits, UnplaceableRuns,
			GroupTurns, CompleteSweeps, WorkloadLogs, GroupRuns, BatchJobs,
		},
	},
}

// Current returns the release that this binary is, or is a development version of.
func Current() Release { return Releases[len(Releases)-1] }

// OldestWithFormat returns the oldest release that can read the data of a format.
func OldestWithFormat(format gate.Format) Release {
	return oldest(func(r Release) bool { return r.Format >= format })
}

// FormatOfSetting returns the format that a profile needs to set a key. An earlier leader would reject the profile.
func FormatOfSetting(key string) gate.Format {
	for _, r := range Releases {
		if slices.Contains(r.StoredSettings, key) {
			return r.Format
		}
	}
	return gate.V0
}

// Release returns the release that introduced e, or Current for the edition of a later one. The releases before the
// editions count as 0.4.0, the last of them.
func (e Edition) Release() Release {
	return oldest(func(r Release) bool { return r.Edition >= e && r.Format >= gate.V4 })
}

func oldest(matches func(Release) bool) Release {
	if i := slices.IndexFunc(Releases, matches); i >= 0 {
		return Releases[i]
	}
	return Current()
}

// Has reports whether e includes a default.
func (e Edition) Has(d *Default) bool {
	return slices.ContainsFunc(Releases, func(r Release) bool { return r.Edition <= e && slices.Contains(r.Defaults, d) })
}

// DefaultsSince returns the defaults that e has and an earlier edition lacks, oldest first.
func (e Edition) DefaultsSince(earlier Edition) (all []*Default) {
	for _, r := range Releases {
		if earlier < r.Edition && r.Edition <= e {
			all = append(all, r.Defaults...)
		}
	}
	return all
}

// SettingsSince returns the settings of DefaultsSince.
func (e Edition) SettingsSince(earlier Edition) map[string]string {
	settings := map[string]string{}
	for _, d := range e.DefaultsSince(earlier) {
		maps.Copy(settings, d.Settings)
	}
	return settings
}
