package translate

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/nodearch"
	"muster/offers/extension/pool"
)

// Docker reserves nothing for a container. muster has to reserve something, so it reserves little and sets no limit.
const (
	defaultCPUs = 0.05
	defaultMem  = 64 // MiB
	minCPUs     = 0.01
	minMem      = 32 // a job's minimum
)

func mebibytes(b types.UnitBytes) float64 { return math.Ceil(float64(max(b, 0)) / (1 << 20)) }

func (s *service) takeResources() {
	c := s.config
	limits := cmp.Or(c.Deploy.Resources.Limits, &types.Resource{})
	reserved := cmp.Or(c.Deploy.Resources.Reservations, &types.Resource{})
	cpus := func(n float32) float64 { return math.Round(float64(n)*1000) / 1000 }
	cpuLimit := cpus(cmp.Or(float32(take(&limits.NanoCPUs)), take(&c.CPUS)))
	if quota, period := take(&c.CPUQuota), take(&c.CPUPeriod); quota > 0 && cpuLimit == 0 {
		cpuLimit = cpus(float32(quota) / float32(cmp.Or(period, 100_000)))
	}
	memLimit := mebibytes(cmp.Or(take(&limits.MemoryBytes), take(&c.MemLimit)))
	memRequest := mebibytes(cmp.Or(take(&reserved.MemoryBytes), take(&c.MemReservation)))
	cpuRequest := cpus(float32(take(&reserved.NanoCPUs)))
	if s.extra["autoscale"] != nil { // usage targets are fractions of the request
		cpuRequest, memRequest = cmp.Or(cpuRequest, cpuLimit), cmp.Or(memRequest, memLimit)
	}
	if c.CPUShares > 0 && cpuRequest == 0 {
		cpuRequest = s.takeCPUShares()
	}
	all := map[string]any{}
	set := func(name string, request, limit, least float64) {
		if s.fields[name], all[name] = max(request, least), "unlimited"; limit > 0 {
			s.fields[name], all[name] = max(min(request, limit), least), max(limit, least)
		}
	}
	set("cpus", cmp.Or(cpuRequest, defaultCPUs), cpuLimit, minCPUs)
	set("mem", cmp.Or(memRequest, defaultMem), memLimit, minMem)
	s.fields["resourceLimits"] = all
}

// takeCPUShares returns the reservation that gives a container the same relative CPU weight as in Docker.
func (s *service) takeCPUShares() float64 {
	const dockerDefault, least, most = 1024, 205, 10240
	shares := take(&s.config.CPUShares)
	applied := min(max(shares, least), most)
	if applied != shares {
		s.noteAt("cpu_shares", "using %d, because the weight follows the reserved CPUs: see deploy.resources", applied)
	}
	return math.Round(defaultCPUs*1000*float64(applied)/dockerDefault) / 1000
}

var constraintSyntax = regexp.MustCompile(`^\s*([^\s=!]+)\s*(==|!=)\s*(.*\S)\s*$`)

func (s *service) takePlacement() {
	p := &s.config.Deploy.Placement
	for _, text := range take(&p.Constraints) {
		const key = "deploy.placement.constraints"
		m := constraintSyntax.FindStringSubmatch(text)
		switch {
		case m == nil:
			s.failAt(key, "got %q, expected an expression such as node.labels.disk == ssd", text)
		case strings.EqualFold(m[1], "node.platform.os"):
			if (m[2] == "==") != strings.EqualFold(m[3], "linux") {
				s.failAt(key, "no node can satisfy %q: all nodes run linux", text)
			}
		case strings.EqualFold(m[1], "node.platform.arch"):
			s.constrainArchitecture(m[2], m[3])
		case m[1] == "node.role":
			s.constrainRole(m[2], m[3])
		case nodeField(m[1]) == "":
			s.failAt(key, "%q is not supported: use node.hostname, node.role, node.labels.NAME or "+
				"node.platform.arch", text)
		case m[2] == "==":
			s.Constraints = append(s.Constraints, definition.Constraint{nodeField(m[1]), "IS", m[3]})
		default:
			s.Constraints = append(s.Constraints, definition.Constraint{nodeField(m[1]), "UNLIKE", regexp.QuoteMeta(m[3])})
		}
	}
	for i := range p.Preferences {
		const key = "deploy.placement.preferences"
		if spread := take(&p.Preferences[i].Spread); nodeField(spread) == "" {
			s.failAt(key, "cannot spread over %q: use node.labels.NAME", spread)
		} else if !s.global {
			s.Constraints = append(s.Constraints, definition.Constraint{nodeField(spread), "GROUP_BY"})
			s.warnAt(key, "the spread is enforced: nodes without %s run no instance", nodeField(spread))
		}
	}
	if n := take(&p.MaxReplicas); n > 0 && !s.global {
		s.Constraints = append(s.Constraints, definition.Constraint{"hostname", "MAX_PER", strconv.FormatUint(n, 10)})
	}
}

// constrainRole translates a constraint on node.role. The managers are the nodes that may vote.
func (s *service) constrainRole(operator, value string) {
	isWorker := strings.EqualFold(value, "worker")
	switch {
	case !isWorker && !strings.EqualFold(value, "manager"):
		s.failAt("deploy.placement.constraints", "got the node.role %q, expected manager or worker", value)
	case isWorker == (operator == "=="):
		s.Constraints = append(s.Constraints, definition.Constraint{pool.RoleAttribute, "IS", "worker"})
	default:
		s.Constraints = append(s.Constraints, definition.Constraint{pool.RoleAttribute, "UNLIKE", "worker"})
	}
}

// constrainArchitecture translates a constraint on node.platform.arch. Swarm compares the value with the output of
// `uname -m`, and ignores case. The names that images use are accepted too.
func (s *service) constrainArchitecture(operator, value string) {
	architecture := NormalizeArchitecture(value)
	constraint := definition.Constraint{nodearch.Attribute, "IS", architecture}
	if operator == "!=" {
		constraint = definition.Constraint{nodearch.Attribute, "UNLIKE", regexp.QuoteMeta(architecture)}
	}
	s.Constraints = append(s.Constraints, constraint)
}

// NormalizeArchitecture converts an architecture's name in the output of `uname -m` to its name in images.
func NormalizeArchitecture(name string) string {
	switch name = strings.ToLower(name); name {
	case "x86_64", "x86-64":
		return "amd64"
	case "aarch64":
		return "arm64"
	case "i386", "i686":
		return "386"
	case "armhf", "armel":
		return "arm"
	case "loongarch64":
		return "loong64"
	}
	return name
}

// nodeField converts a node's property in Swarm to the field of a constraint. It returns "" if there is no equivalent.
func nodeField(property string) string {
	label, isLabel := strings.CutPrefix(property, "node.labels.")
	switch {
	case property == "node.hostname":
		return "hostname"
	case !isLabel:
		return ""
	case label == "zone" || label == "region":
		return "@" + label
	}
	return label
}

func (s *service) takeUpdateConfig() {
	// Two containers must not use the same data or host ports, unless the service runs several anyway.
	exclusive := s.persistent() || s.hostNetwork() || s.writesVolumes() && !s.several()
	u := s.config.Deploy.UpdateConfig
	startsFirst := s.extra["upgradeStrategy"] != nil || s.extra["autoscale"] != nil
	if u == nil && (s.global || !exclusive && startsFirst) {
		return // muster's own default
	}
	u = cmp.Or(u, &types.UpdateConfig{})
	switch u.FailureAction {
	case "rollback", "pause":
		s.OnFailure = projects.FailureAction(take(&u.FailureAction))
	case "continue": // it is reported as unused, because the release stops; but it must not be undone
		s.OnFailure = projects.Pause
	}
	startFirst := take(&u.Order) == "start-first"
	if startFirst && (s.global || s.persistent() || s.hostNetwork()) {
		s.warnAt("deploy.update_config.order", "start-first is not possible for a global service, or one with its own "+
			"volumes or in the host network: each instance stops before its replacement starts")
		startFirst = false
	}
	step := 1 / float64(max(s.replicas, 1)) // the fraction of the instances that is updated at a time
	if s.global {
		step = 0.1
	}
	if n := take(&u.Parallelism); n != nil && *n == 0 {
		step = 1
	} else if n != nil && s.global && *n > 1 {
		s.warnAt("deploy.update_config.parallelism", "is not applied: a tenth of the nodes is updated at a time")
	} else if n != nil {
		step *= float64(*n)
	}
	thousandths := min(math.Ceil(step*1000), 1000)
	strategy := definition.UpgradeStrategy{MinimumHealthCapacity: (1000 - thousandths) / 1000}
	if startFirst {
		strategy = definition.UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: thousandths / 1000}
	}
	s.fields["upgradeStrategy"] = strategy
}

// DependsOnLabel holds the comma-separated IDs of the services that must keep running until a service has stopped.
const DependsOnLabel = composelabel.DependsOn

// labelDependencies sets DependsOnLabel. A job stands for its own dependencies.
func (s *service) labelDependencies(needs []Dependency, visited map[*Unit]bool) {
	for _, need := range needs {
		if need.Unit.Kind == Service {
			s.addToLabel(DependsOnLabel, need.Unit.ID)
		} else if !visited[need.Unit] {
			visited[need.Unit] = true
			s.labelDependencies(need.Unit.Needs, visited)
		}
	}
}

func (s *service) takeRestartPolicy() {
	c := s.config
	policy, limit := s.takeRestart()
	_, overridden := s.extra["restartPolicy"]
	if limit > 0 && policy == "on-failure" && !overridden {
		s.fields["maxRestarts"] = limit
	} else if limit > 0 {
		s.warn(s.key, "the limit of %d restarts applies only with on-failure: their delay grows instead", limit)
	}

	switch policy {
	case "no", "false":
		// An instance on an unreachable node may have exited, so a replacement could be a second run.
		s.fields["restartPolicy"], s.fields["unreachableStrategy"] = definition.RestartNever, "disabled"
		if s.global || s.persistent() || len(s.extraVolumes()) > 0 {
			s.labels[composelabel.RunsOnce] = "true"
		}
	case "on-failure":
		s.fields["restartPolicy"] = definition.RestartOnFailure
	case "":
		s.fields["restartPolicy"] = s.defaultRestartPolicy()
	}
	if p := c.Deploy.RestartPolicy; p != nil && p.Delay != nil {
		s.fields["backoffSeconds"] = seconds(take(&p.Delay), 0)
	}
}

// defaultRestartPolicy follows Docker, except for servers. Most files omit their policy too, and a cluster must restart
// them after a crash.
func (s *service) defaultRestartPolicy() string {
	if s.serves || s.global {
		return definition.RestartOnFailure
	}
	if s.Deployed[s.ID].Restarts { // an edit, such as removing a port, must not disable restarts
		return definition.RestartOnFailure
	}
	return definition.RestartNever
}

// declaresServer reports whether the service has ports or a health check. It must run before those keys are taken.
func (s *service) declaresServer() bool {
	c := s.config
	checked := c.HealthCheck != nil && !c.HealthCheck.Disable && len(c.HealthCheck.Test) > 1
	return checked || len(c.Ports)+len(c.Expose) > 0 ||
		s.extra["expose"] != nil || s.extra["publish"] != nil || s.extra["healthChecks"] != nil
}

// runsImageServer reports whether the service runs the server of an image with EXPOSE or HEALTHCHECK. Another command in
// the same image, such as a migration, does not. It must run before the keys command and entrypoint are taken.
func (s *service) runsImageServer() bool {
	c, image := s.config, s.image().Defaults
	if image == nil || c.Entrypoint != nil {
		return false
	}
	checked := image.HealthCheck != nil && len(image.HealthCheck.Test) > 1
	if !checked && len(image.Ports) == 0 {
		return false
	}

	onlyFlags := len(c.Command) == 0 || strings.HasPrefix(c.Command[0], "-")
	n := len(image.Command)
	return onlyFlags || (n > 0 && len(c.Command) >= n && slices.Equal(c.Command[:n], image.Command))
}

// takeInitSteps translates the pre_start hooks. It compares them with the service, so it must run before the service's
// other keys are taken.
func (s *service) takeInitSteps() {
	base := s.config.ContainerSpec
	var steps []definition.InitStep
	for i := range s.config.PreStart {
		hook := &s.config.PreStart[i]
		step := definition.InitStep{Name: fmt.Sprintf("pre-start-%d", i+1), Args: take(&hook.Command), User: take(&hook.User)}
		if image := take(&hook.Image); image != base.Image {
			step.Image = image
		}
		if !take(&hook.PerReplica) && s.several() {
			s.failAt(fmt.Sprintf("pre_start[%d].per_replica", i), "false is not supported with several containers: set it "+
				"to true, or depend on a service that runs the command, with service_completed_successfully")
		}
		for n, secret := range hook.Secrets { // the loader sets this default only for the service
			hook.Secrets[n].Target = cmp.Or(secret.Target, "/run/secrets/"+secret.Source)
		}
		// The loader copies the service's keys into each hook. An init step inherits them too.
		own, inherited := reflect.ValueOf(&hook.ContainerSpec).Elem(), reflect.ValueOf(base)
		for n := range own.NumField() {
			if reflect.DeepEqual(own.Field(n).Interface(), inherited.Field(n).Interface()) {
				own.Field(n).SetZero()
			}
		}
		steps = append(steps, step)
	}
	if steps != nil {
		s.fields["initSteps"] = steps
	}
}
