package placement

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/app"
	"muster/offers/acl"
)

// reviewedFields lists the fields that a user who is limited to a group may set, subject to CheckConfined. Any other
// field must be unset, so that a new field cannot give such users more rights by accident.
var reviewedFields = map[reflect.Type]string{
	reflect.TypeFor[app.App](): `ID Cmd Args User Env Secrets Configs Instances CPUs Mem Disk GPUs ResourceLimits
		Executor ExecutorResources Constraints AcceptedResourceRoles Role Fetch Container Networks PortDefinitions
		RequirePorts Expose AllowFrom HealthChecks ReadinessChecks Check Dependencies Labels BackoffSeconds
		BackoffFactor MaxLaunchDelaySeconds KillGracePeriod ShutdownDelay KillSelection UpgradeStrategy
		UnreachableStrategy Offline TTY Pod Version VersionInfo Replication Autoscale InitSteps
		Backup Publish Aliases FailOpen OmitHostVariables Revocable RestartPolicy Pools`,
	reflect.TypeFor[app.Container](): `Type Docker PortMappings Volumes LinuxInfo`,
	reflect.TypeFor[app.Docker]():    `Image ForcePull Parameters PullConfig`,
	reflect.TypeFor[app.Volume]():    `ContainerPath HostPath Mode Secret Config Persistent GroupVolume Initialize`,
	reflect.TypeFor[app.Pod]():       `Containers Volumes Executor LinuxInfo LegacySharedCgroups`,
	reflect.TypeFor[app.PodVolume](): `Name Secret Config Persistent`,
	reflect.TypeFor[app.PodContainer](): `Name Exec Resources ResourceLimits Endpoints Image Environment User HealthCheck
		Check VolumeMounts Artifacts Labels Lifecycle LinuxInfo TTY`,
}

// confinement collects the reasons why a definition reaches beyond a group.
type confinement struct {
	grant   acl.Grant
	reasons []string
}

func (c *confinement) denyIf(denied bool, format string, args ...any) {
	if denied {
		c.reasons = append(c.reasons, fmt.Sprintf(format, args...))
	}
}

// CheckConfined returns an error if a definition gives access to its node or to anything outside the grant's group.
// previousRole is the resource role that the service already has, or "".
func CheckConfined(g acl.Grant, a *app.App, previousRole string) error {
	if g.Group == "" {
		return nil
	}
	c := &confinement{grant: g}
	c.checkFields("", *a)
	c.denyIf(a.Executor != "" && a.Executor != "//cmd", "executor: a custom executor")
	topLevel, _, _ := strings.Cut(g.Group[1:], "/")
	allowedRoles := []string{"", "*", topLevel, previousRole}
	if a.IsResident() { // it gets this role instead of "*"
		allowedRoles = append(allowedRoles, app.ResidentRole)
	}
	for _, role := range append([]string{a.Role}, a.AcceptedResourceRoles...) {
		c.denyIf(!slices.Contains(allowedRoles, role), "role: %.80q (use * or %s)", role, topLevel)
	}
	for field, references := range map[string]map[string]app.Secret{"secrets": a.Secrets, "configs": a.Configs} {
		for _, name := range slices.Sorted(maps.Keys(references)) {
			c.checkName(field+"."+name+".source", references[name].Source)
		}
	}
	for _, label := range a.VIPLabels() {
		c.checkName("VIP label", label)
	}
	for _, e := range a.Expose {
		c.denyIf(strings.Contains(e.Host, "*"), "expose.host: the wildcard %.80q", e.Host)
		c.denyIf(isSystemPort(e.Listen), "expose.listen: the system port %d", e.Listen)
	}
	for _, p := range a.Publish {
		c.denyIf(isSystemPort(p.Port), "publish: the system port %d", p.Port)
	}
	if b := a.Backup; b != nil {
		c.denyIf(!strings.HasPrefix(b.To, app.S3Scheme), "backup.to: a directory on the node")
		if b.Secret != "" {
			c.checkName("backup.secret", b.Secret)
		}
	}
	c.checkFetch("fetch", a.Fetch)
	if a.Pod != nil {
		c.checkPod(a)
	} else {
		c.checkApp(a)
	}
	if len(c.reasons) == 0 {
		return nil
	}
	slices.Sort(c.reasons)
	return fmt.Errorf("a user that is limited to group %s may not use %s",
		g.Group, strings.Join(slices.Compact(c.reasons), "; "))
}

// CheckTasksConfined is like CheckConfined for a stored definition, but ignores the backup settings, which give its
// tasks no access.
func CheckTasksConfined(g acl.Grant, a *app.App) error {
	withoutBackup := *a
	withoutBackup.Backup = nil
	return CheckConfined(g, &withoutBackup, a.Role)
}

// allConfined reports whether the tasks of all definitions stay within a group. It skips nil definitions.
func allConfined(group string, definitions []*app.App) bool {
	return !slices.ContainsFunc(definitions, func(a *app.App) bool {
		return a != nil && CheckTasksConfined(acl.Grant{Group: group}, a) != nil
	})
}

// isSystemPort reports whether a port of the nodes is privileged, or is in the range of muster's default ports.
func isSystemPort(port int) bool { return port > 0 && port < 1024 || port >= 5050 && port <= 5059 }

func (c *confinement) checkApp(a *app.App) {
	c.checkUser("user", a.Image() != "", a.User)
	for _, step := range a.InitSteps {
		c.checkUser("initSteps.user", cmp.Or(step.Image, a.Image()) != "", cmp.Or(step.User, a.User))
	}
	if a.Container == nil {
		return
	}
	c.checkFields("container.", *a.Container)
	if d := a.Container.Docker; d != nil {
		c.checkFields("container.docker.", *d)
		for _, p := range d.Parameters {
			// Docker sets this in every container with its own network, so Compose services have it.
			lowPorts := p == app.Parameter{Key: "sysctl", Value: "net.ipv4.ip_unprivileged_port_start=0"} &&
				a.NetworkMode() != app.HostNetwork
			c.denyIf(!lowPorts && !acl.IsUnprivilegedParameter(p.Key), "container.docker.parameters: %.40q", p.Key)
		}
	}
	for _, v := range a.Container.Volumes {
		c.checkFields("container.volumes.", v)
		c.denyIf(v.HostPath != "" && (path.IsAbs(v.HostPath) || strings.Contains(v.HostPath, "..")), "container.volumes.hostPath: %.80q", v.HostPath)
	}
	linux, err := a.Container.Linux()
	c.denyIf(err != nil, "container.linuxInfo: %v", err)
	c.checkLinux(linux, false)
}

func (c *confinement) checkPod(a *app.App) {
	c.checkFields("", *a.Pod)
	c.checkLinux(a.Pod.LinuxInfo, false)
	for _, v := range a.Pod.Volumes {
		c.checkFields("volumes.", v)
	}
	for _, member := range a.Pod.Containers {
		c.checkFields("containers.", member)
		c.checkUser("containers.user", member.Image != nil, cmp.Or(member.User, a.User))
		c.checkFetch("containers.artifacts", member.Artifacts)
		c.checkLinux(member.LinuxInfo, true)
	}
}

// checkFields denies the fields of a struct that are set and are not in reviewedFields.
func (c *confinement) checkFields(prefix string, object any) {
	v := reflect.ValueOf(object)
	reviewed := strings.Fields(reviewedFields[v.Type()])
	for i := range v.NumField() {
		f := v.Type().Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		c.denyIf(f.IsExported() && !slices.Contains(reviewed, f.Name) && !v.Field(i).IsZero(), "%s%s", prefix, name)
	}
}

func (c *confinement) checkUser(field string, hasImage bool, user string) {
	c.denyIf(!hasImage && user != acl.UnprivilegedUser, "%s: %.40q on the node's file system (set an image, or user: %s)",
		field, cmp.Or(user, "root"), acl.UnprivilegedUser)
}

func (c *confinement) checkName(field, name string) {
	c.denyIf(!c.grant.Covers(name) || strings.Contains(name, "/.."), "%s: %.80q, which is outside the group", field, name)
}

// checkFetch denies downloads that read the node's files or use the node's credentials.
func (c *confinement) checkFetch(field string, list []app.Fetch) {
	for _, f := range list {
		u, err := url.Parse(f.URI)
		c.denyIf(err != nil || u.Scheme != "http" && u.Scheme != "https", "%s: a URI that is not http or https", field)
	}
}

// checkLinux denies changes to seccomp. It also denies sharing the parent's IPC namespace if the parent is the node.
func (c *confinement) checkLinux(l *app.LinuxInfo, nested bool) {
	if l != nil {
		c.denyIf(l.Seccomp != nil && *l.Seccomp != app.Seccomp{}, "linuxInfo.seccomp")
		c.denyIf(!nested && l.IPC != nil && l.IPC.Mode == "SHARE_PARENT", "linuxInfo.ipcInfo.mode: SHARE_PARENT")
	}
}
