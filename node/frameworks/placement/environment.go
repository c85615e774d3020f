package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// maxLabelVariable limits which labels become environment variables. As in Marathon, a label is omitted if its name or
// value has this length or more.
const maxLabelVariable = 512

func variableName(s string) string {
	return strings.Map(func(r rune) rune {
		if ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9') {
			return r
		}
		return '_'
	}, strings.ToUpper(s))
}

// variables lists the variables of a task. A later one overrides an earlier one with the same name.
type variables []variable

type variable struct {
	name string
	definition.Variable
}

// usualVariables is the number of variables that are collected without an allocation.
const usualVariables = 48

func (env variables) with(name, value string) variables {
	return append(env, variable{name, definition.Variable{Value: value}})
}

// environment returns the variables of an app's task.
func environment(a *definition.App, i *Instance, ports []taskPort) *mesos.Environment {
	env := make(variables, 0, usualVariables).withCommon(a, i.Task)
	amounts := definition.Amounts{CPUs: a.CPUs, Mem: a.Mem, Disk: a.Disk, GPUs: a.GPUs}
	env = env.withResources("MARATHON_APP_RESOURCE_", amounts)
	if a.Container != nil && a.Container.Type == definition.DockerContainer {
		env = env.with("MARATHON_APP_DOCKER_IMAGE", a.Image())
	}
	if a.OmitHostVariables {
		ports = nil
	} else {
		env = env.with("HOST", i.Host)
	}

	var all []string
	for n, p := range ports {
		number := portText(p.published())
		env = env.with("PORT"+strconv.Itoa(n), number)
		env = env.with("PORT_"+portText(cmp.Or(uint32(p.declared), p.published())), number)
		if p.name != "" {
			env = env.with("PORT_"+variableName(p.name), number)
		}
		all = append(all, number)
	}
	if len(all) > 0 {
		env = env.with("PORT", all[0]).with("PORTS", strings.Join(all, ","))
	}
	return env.withOverrides(i, a.Env).proto(a)
}

func portText(port uint32) string { return strconv.FormatUint(uint64(port), 10) }

// FixedPortVariables returns the variables in which an app on the host network gets its required ports. On the bridge,
// they hold host ports instead.
func FixedPortVariables(a *definition.App) map[string]string {
	env := map[string]string{}
	for n, p := range a.PortDefinitions {
		if p.Port == 0 || a.OmitHostVariables {
			continue
		}

		number := strconv.Itoa(p.Port)
		env[fmt.Sprint("PORT", n)] = number
		env["PORT_"+number] = number
		if n == 0 {
			env["PORT"] = number
		}
		if p.Name != "" {
			env["PORT_"+variableName(p.Name)] = number
		}
	}
	return env
}

// memberEnvironment returns the variables of a pod's n-th container.
func memberEnvironment(a *definition.App, i *Instance, n int, ports []taskPort) *mesos.Environment {
	c := a.Pod.Containers[n]
	env := make(variables, 0, usualVariables).withCommon(a, i.Members[n])
	env = env.with("HOST", i.Host).with("MARATHON_CONTAINER_ID", c.Name)
	env = env.withResources("MARATHON_CONTAINER_RESOURCE_", c.Resources)
	for _, p := range ports {
		name, listen := variableName(p.name), portText(p.listen)
		env = env.with("ENDPOINT_"+name, listen).with("EP_CONTAINER_"+name, listen)
		if p.host != 0 {
			env = env.with("EP_HOST_"+name, portText(p.host))
		}
	}
	return env.withOverrides(i, a.Env, c.Environment).proto(a)
}

// withCommon adds the variables that Marathon sets for both apps and pods.
func (env variables) withCommon(a *definition.App, task string) variables {
	env = env.with("MESOS_TASK_ID", task).with("MARATHON_APP_ID", a.ID).with("MARATHON_APP_VERSION", a.Version)
	var names []string
	for _, name := range sortedKeys(a.Labels) {
		if value := a.Labels[name]; len(name) < maxLabelVariable && len(value) < maxLabelVariable {
			name = variableName(name)
			env = env.with("MARATHON_APP_LABEL_"+name, value)
			names = append(names, name)
		}
	}
	return env.with("MARATHON_APP_LABELS", strings.Join(names, " "))
}

func (env variables) withResources(prefix string, r definition.Amounts) variables {
	env = env.with(prefix+"CPUS", decimal(r.CPUs)).with(prefix+"MEM", decimal(r.Mem))
	return env.with(prefix+"DISK", decimal(r.Disk)).with(prefix+"GPUS", strconv.Itoa(int(r.GPUs)))
}

// decimal formats a number with a decimal point, as Marathon does: 128.0.
func decimal(v float64) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// withOverrides adds the scheduler's variables, and then each set of user-defined ones.
func (env variables) withOverrides(i *Instance, sets ...map[string]definition.Variable) variables {
	for name, value := range i.Env {
		env = env.with(name, value)
	}
	for _, set := range sets {
		for name, v := range set {
			env = append(env, variable{name, v})
		}
	}
	return env
}

// proto returns the variables sorted by name. It reorders env.
func (env variables) proto(a *definition.App) *mesos.Environment {
	slices.Reverse(env) // Compact keeps the first one with a name
	slices.SortStableFunc(env, func(a, b variable) int { return strings.Compare(a.name, b.name) })
	env = slices.CompactFunc(env, func(a, b variable) bool { return a.name == b.name })

	block := make([]struct { // one allocation for all
		message     mesos.Environment_Variable
		name, value string
	}, len(env))
	out := &mesos.Environment{Variables: make([]*mesos.Environment_Variable, len(env))}
	for n, v := range env {
		b, m := &block[n], &block[n].message
		b.name = v.name
		m.Name = &b.name
		switch {
		case v.Secret != "":
			m.Type, m.Secret = mesos.Environment_Variable_SECRET.Enum(), secret(a, v.Secret)
		case v.Config != "":
			m.Type, m.Secret = mesos.Environment_Variable_SECRET.Enum(), config(a, v.Config)
		default:
			b.value = v.Value
			m.Value = &b.value
		}
		out.Variables[n] = m
	}
	return out
}
