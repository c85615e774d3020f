package translate

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
)

// extensionKey is the Compose extension that holds muster's own fields.
const extensionKey = "x-muster"

// service translates one Compose service.
type service struct {
	*translator
	*Unit
	key    string // such as services.web
	config *types.ServiceConfig
	extra  map[string]any // the content of x-muster

	global    bool
	serves    bool // see declaresServer and runsImageServer
	internal  bool // all of its networks are internal
	replicas  int
	aliases   []string
	networks  []string // the Compose networks that the service joins
	published []definition.Published
	mounts    []mount
	schedule  map[string]any
	standby   map[string]any // nil unless its volumes get standby copies

	networkOwner *service // whose network it joins; may be nil

	fields       map[string]any // the definition, in the form of a service
	labels       map[string]string
	docker       definition.Docker
	volumeMounts []definition.Volume
}

func (s *service) warnAt(key, format string, args ...any) { s.warn(s.key+"."+key, format, args...) }
func (s *service) noteAt(key, format string, args ...any) { s.note(s.key+"."+key, format, args...) }
func (s *service) failAt(key, format string, args ...any) { s.fail(s.key+"."+key, format, args...) }

// several reports whether the service can have more than one instance.
func (s *service) several() bool { return s.global || s.replicas > 1 || s.extra["autoscale"] != nil }

// collectServices decides the kind and the ID of each service, and sorts the services by their dependencies.
func (t *translator) collectServices() {
	for _, name := range sortedKeys(t.Project.Services) {
		t.addService("services."+name, name, new(t.Project.Services[name]))
	}
	for _, name := range sortedKeys(t.Project.Jobs) {
		job := t.Project.Jobs[name]
		config := &types.ServiceConfig{
			ContainerSpec: job.ContainerSpec, WorkloadSpec: job.WorkloadSpec, Extensions: job.Extensions,
		}
		t.addService("jobs."+name, name, config).takeTriggers(job.Triggers)
	}
	all := slices.Clone(t.services)
	for _, s := range all {
		s.takeDependencies()
	}
	t.services = nil
	seen, owners := map[*service]bool{}, map[string]string{}
	var visit func(s *service)
	visit = func(s *service) {
		if seen[s] {
			return
		}
		seen[s] = true
		for _, need := range s.Needs {
			visit(t.byName[need.Unit.Name])
		}
		t.services, t.out.Units = append(t.services, s), append(t.out.Units, s.Unit)
	}
	for _, s := range all {
		segment := projects.IDSegment(s.Name)
		if other := owners[segment]; other != "" {
			t.fail(s.key, "has the same ID as %s: the names must differ in more than case and punctuation", other)
		}
		if owners[segment], s.ID = s.key, t.out.Group+"/"+segment; s.Kind != Service {
			s.ID = strings.ReplaceAll(s.ID[1:], "/", ".")
		}
		visit(s)
	}
}

func (t *translator) addService(key, name string, config *types.ServiceConfig) *service {
	s := &service{
		translator: t, Unit: &Unit{Name: name, Kind: Service}, key: key, config: config, replicas: config.GetScale(),
		fields: map[string]any{}, labels: map[string]string{},
	}
	t.services, t.byName[name] = append(t.services, s), s
	if config.Deploy == nil {
		config.Deploy = &types.DeployConfig{}
	}
	take(&config.Name)
	take(&config.Profiles) // the loader has applied them
	take(&config.Scale)
	take(&config.Deploy.Replicas)
	s.extra = t.takeExtension(key, config.Extensions)
	switch mode := take(&config.Deploy.Mode); mode {
	case "", "replicated":
	case "global":
		s.global = true
	case "replicated-job":
		s.Kind = OneTime
	default:
		s.failAt("deploy.mode", "%q is not supported: use replicated, global or replicated-job", mode)
	}
	s.global = s.global || s.extra["mode"] == definition.Global
	s.serves = s.declaresServer()
	s.takeSchedule()
	return s
}

// takeExtension returns the content of x-muster, which may be empty.
func (t *translator) takeExtension(key string, extensions types.Extensions) map[string]any {
	value := extensions[extensionKey]
	delete(extensions, extensionKey)
	fields, ok := value.(map[string]any)
	if !ok && value != nil {
		t.fail(join(key, extensionKey), "got %.60v, expected a mapping", value)
	}
	return maps.Clone(fields)
}

func (s *service) takeDependencies() {
	for _, name := range sortedKeys(s.config.DependsOn) {
		d, other := s.config.DependsOn[name], s.byName[name]
		need := Dependency{Condition: take(&d.Condition), Required: take(&d.Required)}
		if slices.ContainsFunc(s.config.Links, func(link string) bool { return strings.Split(link, ":")[0] == name }) {
			take(&d.Restart) // the loader sets it for every link
		}
		need.Restart = take(&d.Restart)
		if s.config.DependsOn[name] = d; other == nil { // an optional dependency in an inactive profile
			continue
		}
		switch need.Unit = other.Unit; {
		case other.Kind == Triggered && need.Required && need.Condition == types.ServiceConditionCompletedSuccessfully:
			s.failAt("depends_on."+name, "cannot wait for %s, which runs only on a schedule or on request: "+
				"remove the dependency, or depend on a copy without a schedule", name)
			continue
		case other.Kind == Triggered:
			s.warnAt("depends_on."+name, "has no effect, because %s runs only on a schedule or on request", name)
			continue
		case need.Condition == types.ServiceConditionCompletedSuccessfully:
			other.Kind = OneTime
		}
		s.Needs = append(s.Needs, need)
	}
}

// translate fills in the unit's definition.
func (s *service) translate() {
	s.serves = s.serves || s.runsImageServer()
	s.takeImage()
	s.takeCommand()
	s.takeEnvironment()
	s.takeLabels()
	s.takeResources()
	s.takePlacement()
	s.takeOwnOrSharedNetwork()
	s.takeContainerOptions()
	s.takeHostAccess()
	s.recordImage()
	s.addMarks()
	s.addMounts()
	s.checkHiddenBinds()
	s.takeSecretsAndConfigs()
	container := map[string]any{"type": definition.DockerContainer, "docker": &s.docker}
	if len(s.volumeMounts) > 0 {
		container["volumes"] = s.volumeMounts
	}
	s.fields["id"], s.fields["container"], s.fields["labels"] = s.ID, container, s.labels
	s.fields["omitHostVariables"] = true
	if s.Kind != Service {
		s.finishJob()
		return
	}
	s.takeRestartPolicy()
	s.labelDependencies(s.Needs, map[*Unit]bool{})
	s.takePorts(container)
	s.takeHealthCheck()
	s.takeHooks(postStart, s.config.PostStart)
	s.takeHooks(preStop, s.config.PreStop)
	s.takeUpdateConfig()
	s.finishService()
}

func (s *service) takeCommand() {
	c := s.config
	args := take(&c.Command)
	if entrypoint := take(&c.Entrypoint); len(entrypoint) > 0 {
		s.parameter("entrypoint", entrypoint[0])
		args = slices.Concat(entrypoint[1:], args)
	} else if entrypoint != nil {
		if s.parameter("entrypoint", ""); len(args) == 0 {
			s.failAt("entrypoint", "an empty entrypoint needs a command")
		}
	}
	if len(args) > 0 {
		s.fields["args"] = args
	}
	if user := take(&c.User); user != "" {
		s.fields["user"] = user
	}
	if c.Tty && s.Kind == Service {
		s.fields["tty"] = take(&c.Tty)
		take(&c.StdinOpen) // a terminal stays open
	} else if take(&c.StdinOpen) {
		s.parameter("interactive", "true")
	}
	const defaultGracePeriod = 10 // Docker's, in seconds
	s.fields["taskKillGracePeriodSeconds"] = seconds(take(&c.StopGracePeriod), defaultGracePeriod)
}

func (s *service) takeEnvironment() {
	take(&s.config.EnvFiles)                                         // the loader has merged them into the environment
	env, unset := map[string]string{}, map[string]bool{"USER": true} // Docker has no default for USER
	for name, value := range take(&s.config.Environment) {
		if value != nil { // nil if the variable has no value and is not set on this machine
			env[name] = *value
		} else if name != "" && name != "PATH" && name != "HOME" && name != "HOSTNAME" {
			unset[name] = true
		}
	}
	s.parameter("env", sortedKeys(unset)...)
	if len(env) > 0 {
		s.fields["env"] = env
	}
}

func (s *service) takeLabels() {
	take(&s.config.LabelFiles) // the loader has merged them into the labels
	maps.Copy(s.labels, take(&s.config.Annotations))
	maps.Copy(s.labels, take(&s.config.Labels))
	maps.Copy(s.labels, take(&s.config.Deploy.Labels))
	s.labels[ProjectLabel], s.labels[ServiceLabel] = s.out.Name, s.Name
}

// addToLabel adds an element to a label that holds a comma-separated list.
func (s *service) addToLabel(label, element string) {
	s.labels[label] = strings.Join(appendNew(SplitLabel(s.labels[label]), element), ",")
}

// SplitLabel returns the elements of a label that holds a list.
func SplitLabel(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' })
}

// parameter adds an option of `docker run`, once for each value.
func (s *service) parameter(key string, values ...string) {
	for _, value := range values {
		s.docker.Parameters = append(s.docker.Parameters, definition.Parameter{Key: key, Value: value})
	}
}

// optionalParameter adds an option of `docker run` unless its value is empty.
func (s *service) optionalParameter(key, value string) {
	if value != "" {
		s.parameter(key, value)
	}
}

func seconds(d *types.Duration, fallback float64) float64 {
	if d == nil {
		return fallback
	}
	return float64(*d) / 1e9
}

// takeRestart returns the restart policy in the terms of the key restart, or "" if there is none. It also returns the
// maximum number of restarts, or 0.
func (s *service) takeRestart() (policy string, limit uint64) {
	policy, attempts, _ := strings.Cut(take(&s.config.Restart), ":")
	limit, err := strconv.ParseUint(cmp.Or(attempts, "0"), 10, 31)
	if err != nil {
		s.failAt("restart", "got %q, expected a number of attempts", attempts)
	}
	if p := s.config.Deploy.RestartPolicy; p != nil {
		condition := cmp.Or(take(&p.Condition), "any")
		policy = cmp.Or(map[string]string{"any": "always", "none": "no"}[condition], condition)
		limit = *cmp.Or(take(&p.MaxAttempts), new(uint64))
	}
	if !slices.Contains([]string{"", "no", "false", "always", "unless-stopped", "on-failure"}, policy) {
		s.failAt("restart", "got %q, expected no, always, on-failure or unless-stopped", policy)
	}
	return policy, limit
}
