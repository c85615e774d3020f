package placement

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

// maxLabelVariable limits which labels become environment variables. As in Marathon, a label is omitted if its name or
// value has this length or more.
const maxLabelVariable = 512

var notInVariableName = regexp.MustCompile(`[^A-Z0-9_]`)

func variableName(s string) string {
	return notInVariableName.ReplaceAllString(strings.ToUpper(s), "_")
}

// environment returns the variables of an app's task.
func environment(a *definition.App, i *Instance, ports []taskPort) *mesos.Environment {
	env := commonVariables(a, i, i.Task)
	addResourceVariables(env, "MARATHON_APP_RESOURCE_", definition.Amounts{CPUs: a.CPUs, Mem: a.Mem, Disk: a.Disk, GPUs: a.GPUs})
	if a.Container != nil && a.Container.Type == definition.DockerContainer {
		env["MARATHON_APP_DOCKER_IMAGE"] = a.Image()
	}
	if a.OmitHostVariables {
		delete(env, "HOST")
		ports = nil
	}
	var all []string
	for n, p := range ports {
		number := fmt.Sprint(p.published())
		env[fmt.Sprint("PORT", n)] = number
		env[fmt.Sprint("PORT_", cmp.Or(uint32(p.declared), p.published()))] = number
		if p.name != "" {
			env["PORT_"+variableName(p.name)] = number
		}
		all = append(all, number)
	}
	if len(all) > 0 {
		env["PORT"], env["PORTS"] = all[0], strings.Join(all, ",")
	}
	maps.Copy(env, i.Env)
	return withUserVariables(a, env, a.Env)
}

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
	env := commonVariables(a, i, i.Members[n])
	env["MARATHON_CONTAINER_ID"] = c.Name
	addResourceVariables(env, "MARATHON_CONTAINER_RESOURCE_", c.Resources)
	for _, p := range ports {
		name, listen := variableName(p.name), fmt.Sprint(p.listen)
		env["ENDPOINT_"+name], env["EP_CONTAINER_"+name] = listen, listen
		if p.host != 0 {
			env["EP_HOST_"+name] = fmt.Sprint(p.host)
		}
	}
	maps.Copy(env, i.Env)
	return withUserVariables(a, env, a.Env, c.Environment)
}

// commonVariables returns the variables that Marathon sets for both apps and pods.
func commonVariables(a *definition.App, i *Instance, task string) map[string]string {
	env := map[string]string{
		"HOST": i.Host, "MESOS_TASK_ID": task, "MARATHON_APP_ID": a.ID, "MARATHON_APP_VERSION": a.Version,
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(a.Labels)) {
		if value := a.Labels[name]; len(name) < maxLabelVariable && len(value) < maxLabelVariable {
			env["MARATHON_APP_LABEL_"+variableName(name)] = value
			names = append(names, variableName(name))
		}
	}
	env["MARATHON_APP_LABELS"] = strings.Join(names, " ")
	return env
}

func addResourceVariables(env map[string]string, prefix string, r definition.Amounts) {
	env[prefix+"CPUS"], env[prefix+"MEM"], env[prefix+"DISK"] = decimal(r.CPUs), decimal(r.Mem), decimal(r.Disk)
	env[prefix+"GPUS"] = strconv.Itoa(int(r.GPUs))
}

// decimal formats a number with a decimal point, as Marathon does: 128.0.
func decimal(v float64) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// withUserVariables applies each set of user-defined variables to env in order, and returns the result sorted by name.
func withUserVariables(a *definition.App, env map[string]string, overrides ...map[string]definition.Variable) *mesos.Environment {
	all := make(map[string]definition.Variable, len(env))
	for name, value := range env {
		all[name] = definition.Variable{Value: value}
	}
	for _, variables := range overrides {
		maps.Copy(all, variables)
	}
	out := &mesos.Environment{Variables: make([]*mesos.Environment_Variable, 0, len(all))}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		v := &mesos.Environment_Variable{Name: &name}
		switch value := all[name]; {
		case value.Secret != "":
			v.Type, v.Secret = mesos.Environment_Variable_SECRET.Enum(), secret(a, value.Secret)
		case value.Config != "":
			v.Type, v.Secret = mesos.Environment_Variable_SECRET.Enum(), config(a, value.Config)
		default:
			v.Value = proto.String(value.Value)
		}
		out.Variables = append(out.Variables, v)
	}
	return out
}
