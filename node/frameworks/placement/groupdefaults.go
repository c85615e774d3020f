package placement

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// GroupDefaults completes a new definition with what its group may use. The APIs of services and jobs apply it before
// CheckConfined, so it grants nothing.
type GroupDefaults struct {
	Policy   Policy
	Home     definition.Home // of the caller
	Path     string          // of the service or job
	Job      bool
	Previous *definition.App // the definition that is replaced, or nil
}

// Apply returns a completed copy of a definition, and warnings about the values that its author may not expect.
func (d GroupDefaults) Apply(a *definition.App) (_ *definition.App, warnings []string) {
	next := *a
	next.Secrets = d.expandSources(a, catalog.Secret)
	next.Configs = d.expandSources(a, catalog.Config)
	next.Expose = d.expandRouteSecrets(a)
	if a.Backup != nil && (d.Previous == nil || !reflect.DeepEqual(a.Backup, d.Previous.Backup)) {
		next.Backup = new(*a.Backup)
		next.Backup.Secret = d.Home.Absolute(a.Backup.Secret)
		next.Backup.KeySecret = d.Home.Absolute(a.Backup.KeySecret)
	}

	if a.Pod != nil {
		next.Pod = d.completePod(a)
		return &next, append(d.limitWarnings(a), d.imageWarnings(&next)...)
	}

	if a.Image() != "" {
		next.Container = new(*a.Container)
		next.Container.Docker = new(*a.Container.Docker)
		next.Container.Docker.Image = d.expandImage(a.Image())
	} else if a.User == "" {
		next.User = d.userWithoutImage()
	}
	next.InitSteps = slices.Clone(a.InitSteps)
	for n, step := range next.InitSteps {
		next.InitSteps[n].Image = d.expandImage(step.Image)
	}
	return &next, append(d.limitWarnings(a), d.imageWarnings(&next)...)
}

func (d GroupDefaults) completePod(a *definition.App) *definition.Pod {
	pod := *a.Pod
	pod.Containers = slices.Clone(pod.Containers)
	for n := range pod.Containers {
		c := &pod.Containers[n]
		if c.Image != nil {
			c.Image = new(*c.Image)
			c.Image.ID = d.expandImage(c.Image.ID)
		} else if c.User == "" && a.User == "" {
			c.User = d.userWithoutImage()
		}
	}
	return &pod
}

// expandSources leaves the sources that the previous definition has, because an admin's are relative to the root.
func (d GroupDefaults) expandSources(a *definition.App, kind catalog.Kind) map[string]definition.Secret {
	entries := maps.Clone(entriesOf(a, kind))
	for name, s := range entries {
		full := d.Home.Absolute(s.Source)
		if full == s.Source || s.Source == entriesOf(d.Previous, kind)[name].Source {
			continue
		}

		// The name may mean a file in secret_dir. The policy must reject that, instead of the task reading another file.
		_, exists := d.Policy.LookupSecret(kind, full)
		if kind == catalog.Secret && !exists && !a.IsPerNode(s) && d.Policy.HasSecretDir() {
			continue
		}

		s.Source = full
		entries[name] = s
	}
	return entries
}

// imageHome returns the group in which the caller's short image names resolve.
func (d GroupDefaults) imageHome() definition.Home {
	return cmp.Or(definition.Home(d.Policy.Directory().TeamOfProject(string(d.Home))), d.Home)
}

func (d GroupDefaults) expandImage(name string) string {
	if full := d.imageHome().Image(name); full != name && d.Policy.LookupPushed(full).ShortName {
		return full
	}
	return name
}

// imageWarnings names the group's pushed images that the author of a completed definition may have meant.
func (d GroupDefaults) imageWarnings(a *definition.App) (warnings []string) {
	for _, name := range ImagesOf(a) {
		if full := d.imageHome().Image(name); full != name && d.Policy.LookupPushed(full).Digest != "" {
			warnings = append(warnings, fmt.Sprintf(
				"%s: the image %s is not your group's %s: write the full name to use that", d.Path, name, full))
		}
	}
	return warnings
}

// userWithoutImage returns the default user of a task on the node's file system. The group's frameworks get the same.
// A workload that runs as another user keeps it if that user may own files in volumes or on the node.
func (d GroupDefaults) userWithoutImage() string {
	settings, _ := d.Policy.Directory().Settings.Find(d.Path)
	if d.Home == "" || !slices.Contains(settings.Allow, tenant.NoImage) {
		return ""
	}

	old := d.Previous
	hasFiles := old != nil && (old.Pod != nil || old.Image() == "" || len(old.Container.Volumes) > 0)
	if hasFiles && !slices.Contains(Users(old), acl.UnprivilegedUser) {
		return ""
	}
	return acl.UnprivilegedUser
}

// limitWarnings names the default limits that are new to a definition's containers.
func (d GroupDefaults) limitWarnings(a *definition.App) (warnings []string) {
	if d.Job && a.Revocable { // it uses no quota
		return nil
	}

	quota := d.Policy.QuotasOf(d.Path).Lowest()
	for _, c := range Containers(a) {
		limits := LimitsUnder(quota, c.Resources, c.ResourceLimits)
		if limits == nil || d.hadLimitsWithin(quota, c.Name, *limits) {
			continue
		}
		if chosen := describeDefaults(*c.ResourceLimits, *limits); chosen != "" {
			warnings = append(warnings, fmt.Sprintf("%s is limited to %s, because its group has a quota: to change "+
				"that, set resourceLimits, or cpus and mem_limit in Compose", d.Path, chosen))
		}
	}
	return warnings
}

// describeDefaults lists the limits in a result of LimitsUnder that the definition lacks.
func describeDefaults(defined, launched definition.Limits) string {
	var chosen []string
	if launched.CPUs != defined.CPUs {
		chosen = append(chosen, fmt.Sprintf("%g CPUs", *launched.CPUs))
	}
	if launched.Mem != defined.Mem {
		chosen = append(chosen, fmt.Sprintf("%g MiB of memory", *launched.Mem))
	}
	return strings.Join(chosen, " and ")
}

// hadLimitsWithin reports whether the previous definition has a container, and limits it at least as much.
func (d GroupDefaults) hadLimitsWithin(quota tenant.Quota, container string, limits definition.Limits) bool {
	within := func(old, next *definition.Limit) bool { return old == nil || next == nil || *old <= *next }
	return d.Previous != nil && slices.ContainsFunc(Containers(d.Previous), func(c definition.PodContainer) bool {
		old := LimitsUnder(quota, c.Resources, c.ResourceLimits)
		return c.Name == container && old != nil && within(old.CPUs, limits.CPUs) && within(old.Mem, limits.Mem)
	})
}
