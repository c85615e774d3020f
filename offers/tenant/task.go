package tenant

import (
	"cmp"
	"net/url"
	"path"
	"slices"
	"strings"

	"muster/offers/acl"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

const (
	bridgeNetwork = "muster"
	// Docker sets lowPortsSysctl in every container with its own network, so Compose services have it.
	lowPortsSysctl = "net.ipv4.ip_unprivileged_port_start=0"
)

// CheckTask is the policy for a group's task. It denies whatever gives the task access to its node or to another group.
// The leader applies it before it accepts a definition or a framework's launch, and the task's node before it lets a
// user into the container or sandbox. The executor is nil for a command task.
func (r *Review) CheckTask(t *mesos.TaskInfo, executor *mesos.ExecutorInfo) {
	outer, prefix := t.GetContainer(), ""
	if executor = cmp.Or(executor, t.GetExecutor()); executor != nil {
		r.DenyIf(executor.GetType() != mesos.ExecutorInfo_DEFAULT, "executor: a custom executor")
		outer, prefix = executor.GetContainer(), "containers."
		r.checkContainer(outer)
	}
	r.checkPools(pool.OfTask(nil, t.GetLabels()))
	r.checkNetworks(outer)
	r.DenyIf(outer.GetLinuxInfo().GetIpcMode() == mesos.LinuxInfo_SHARE_PARENT, "linuxInfo.ipcInfo.mode: SHARE_PARENT")
	r.checkContainer(t.GetContainer())
	image, user := imageOf(t), t.GetCommand().GetUser()
	r.checkCommand(prefix, t.GetCommand(), image, user)
	for _, step := range t.GetInitSteps() {
		c := step.GetCommand()
		r.checkCommand("initSteps.", c, cmp.Or(step.GetImage(), image), cmp.Or(c.GetUser(), user))
	}
}

func (r *Review) checkPools(pools pool.Selector) {
	r.DenyIf(!r.Pools.Covers(pools), "pools: %.200s (the group may use %s; see `muster group set --pools`)", pools, r.Pools)
}

// imageOf returns the name of a task's image, or "".
func imageOf(t *mesos.TaskInfo) string {
	c := t.GetContainer()
	return cmp.Or(c.GetDocker().GetImage(), c.GetMesos().GetImage().GetDocker().GetName())
}

func (r *Review) requireAllowance(a Allowance, what, remedy string) {
	r.DenyIf(!r.allows(a), "%s (%s, or ask an admin for `muster group set GROUP --allow %s`)", what, remedy, a)
}

func (r *Review) checkNetworks(c *mesos.ContainerInfo) {
	const remedy = "use the mode container/bridge, with portMappings for any ports"
	own := c.GetDocker().GetNetwork() == mesos.ContainerInfo_DockerInfo_BRIDGE
	for _, n := range c.GetNetworkInfos() {
		own = own || n.GetName() != "" && n.GetName() != "host" || n.GetName() == "" && len(n.GetPortMappings()) > 0
		if n.GetName() != "" && n.GetName() != bridgeNetwork {
			r.requireAllowance(CNINetworks, "networks: a network other than "+bridgeNetwork, remedy)
		}
		r.DenyIf(len(n.GetIpAddresses()) > 0, "networks: a static address")
	}
	if !own {
		r.requireAllowance(HostNetwork, "networks: the host network", remedy)
	}
	for _, p := range c.GetDocker().GetParameters() {
		lowPorts := own && p.GetKey() == "sysctl" && p.GetValue() == lowPortsSysctl
		r.DenyIf(!lowPorts && !acl.IsUnprivilegedParameter(p.GetKey()), "container.docker.parameters: %.40q", p.GetKey())
	}
}

func (r *Review) checkCommand(prefix string, c *mesos.CommandInfo, image, user string) {
	if image != "" {
		r.DenyIf(!r.AllowsImage(image), "%simage: %.80q, which belongs to another group", prefix, image)
	} else if r.allows(NoImage) {
		r.DenyIf(user != acl.UnprivilegedUser, "%suser: %.40q on the node's file system (set an image, or user: %s)",
			prefix, cmp.Or(user, "root"), acl.UnprivilegedUser)
	} else {
		r.requireAllowance(NoImage, prefix+"image: the node's file system", "set an image")
	}
	for _, uri := range c.GetUris() { // other schemes read the node's files or use its credentials
		u, err := url.Parse(uri.GetValue())
		r.DenyIf(err != nil || u.Scheme != "http" && u.Scheme != "https", "fetch: a URI that is not http or https")
	}
	for _, v := range c.GetEnvironment().GetVariables() {
		r.checkSecret(v.GetSecret())
	}
}

// AllowsImage is false for the names under which another tenant pushes, with any tag or digest. The image need not
// exist yet.
func (r Rules) AllowsImage(image string) bool {
	name := "/" + image
	if host, rest, _ := strings.Cut(image, "/"); host == "docker.io" || host == "index.docker.io" {
		name = "/" + rest
	} else if strings.ContainsAny(host, ".:") {
		return true // a tenant cannot push names that select an image registry
	}
	return Contains(r.Group, name) || Contains("/library", name) ||
		!slices.ContainsFunc(r.Tenants, func(t string) bool { return Contains(t, name) && !Contains(t, r.Group) })
}

// checkSecret denies a secret or config outside the group. The secret may be nil.
func (r *Review) checkSecret(s *mesos.Secret) {
	reference := s.GetReference()
	if reference == nil {
		return
	}
	kind, name, inCluster := strings.Cut(reference.GetName(), ":/")
	name, _, _ = strings.Cut(name, "?")
	if !inCluster || kind != "secret" && kind != "config" {
		kind, name = "secret", reference.GetName()
		inCluster = false
	}
	r.CheckItem(kind+"s", "/"+strings.TrimSuffix(name+"/"+reference.GetKey(), "/"), inCluster)
}

func (r *Review) checkContainer(c *mesos.ContainerInfo) {
	r.allowFields("container.", c)
	r.allowFields("container.docker.", c.GetDocker())
	r.allowFields("linuxInfo.", c.GetLinuxInfo())
	r.DenyIf(c.GetDocker().GetPrivileged(), "container.docker.privileged")
	seccomp := c.GetLinuxInfo().GetSeccomp()
	r.DenyIf(seccomp.GetUnconfined() || seccomp.GetProfileName() != "", "linuxInfo.seccomp")
	r.checkSecret(c.GetMesos().GetImage().GetDocker().GetConfig())
	for _, v := range c.GetVolumes() {
		r.checkVolume(v)
	}
}

func (r *Review) checkVolume(v *mesos.Volume) {
	const field = "container.volumes."
	r.allowFields(field, v)
	r.allowFields(field, v.GetSource())
	r.checkSecret(v.GetSource().GetSecret())
	hostPath := v.GetHostPath()
	switch d := v.GetSource().GetDockerVolume(); {
	case d == nil:
	case d.GetDriver() == mesos.SandboxVolumeDriver:
		hostPath = d.GetName()
	case d.GetDriver() == mesos.GroupVolumeDriver:
		group, _, _ := strings.Cut(d.GetName(), "/")
		r.CheckName(field+"groupVolume", strings.ReplaceAll(group, "_", "/")+"/")
	default:
		r.DenyIf(true, field+"external")
	}
	r.DenyIf(path.IsAbs(hostPath) || hasParentComponent(hostPath), field+"hostPath: %.80q", hostPath)
}
