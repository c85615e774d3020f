package placement

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

var (
	noVariable = regexp.MustCompile(`[^A-Z0-9_]`)
	longLabel  = 512
)

func variableName(s string) string { return noVariable.ReplaceAllString(strings.ToUpper(s), "_") }

// environment is what Marathon gives to tasks; the App's own variables win.
func environment(a *app.App, i *Instance) []*mesos.Environment_Variable {
	env := labelVariables(a)
	maps.Copy(env, map[string]string{
		"HOST": i.Host, "MESOS_TASK_ID": i.Task, "MARATHON_APP_ID": a.ID, "MARATHON_APP_VERSION": a.Version,
		"MARATHON_APP_RESOURCE_CPUS": amount(a.CPUs), "MARATHON_APP_RESOURCE_MEM": amount(a.Mem),
		"MARATHON_APP_RESOURCE_DISK": amount(a.Disk), "MARATHON_APP_RESOURCE_GPUS": strconv.Itoa(int(a.GPUs)),
	})
	if a.Container != nil && a.Container.Type == app.DockerContainer {
		env["MARATHON_APP_DOCKER_IMAGE"] = image(a)
	}
	var ports []string
	for n, d := range declaredPorts(a) {
		port := i.Ports[n]
		if port == 0 {
			port = innerPort(a, i, n)
		}
		text := strconv.FormatUint(port, 10)
		number := d.number
		if number == 0 {
			number = int(port)
		}
		env[fmt.Sprintf("PORT%d", n)], env[fmt.Sprintf("PORT_%d", number)] = text, text
		if d.name != "" {
			env["PORT_"+variableName(d.name)] = text
		}
		ports = append(ports, text)
	}
	if len(ports) > 0 {
		env["PORT"], env["PORTS"] = ports[0], strings.Join(ports, ",")
	}
	maps.Copy(env, i.Env)
	return variables(a, env, a.Env)
}

// labelVariables are the labels as variables, but for long ones.
func labelVariables(a *app.App) map[string]string {
	env := map[string]string{}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(a.Labels)) {
		if value := a.Labels[name]; len(name) < longLabel && len(value) < longLabel {
			env["MARATHON_APP_LABEL_"+variableName(name)] = value
			names = append(names, variableName(name))
		}
	}
	env["MARATHON_APP_LABELS"] = strings.Join(names, " ")
	return env
}

// variables are those of env, and an App's own, which win over it and the ones before them.
func variables(a *app.App, env map[string]string, own ...map[string]app.Variable) []*mesos.Environment_Variable {
	secrets := map[string]*mesos.Secret{}
	for _, list := range own {
		for name, v := range list {
			delete(secrets, name)
			if env[name] = v.Value; v.Secret != "" {
				secrets[name] = secret(a, v.Secret)
			}
		}
	}
	out := make([]*mesos.Environment_Variable, 0, len(env))
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if secrets[name] != nil {
			out = append(out, &mesos.Environment_Variable{Name: &name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secrets[name]})
			continue
		}
		out = append(out, &mesos.Environment_Variable{Name: &name, Value: proto.String(env[name])})
	}
	return out
}

// secret refers to one of the nodes' secrets: NAME or NAME/KEY.
func secret(a *app.App, name string) *mesos.Secret {
	ref := &mesos.Secret_Reference{Name: proto.String(a.Secrets[name].Source)}
	if file, key, ok := strings.Cut(ref.GetName(), "/"); ok {
		ref.Name, ref.Key = &file, &key
	}
	return &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: ref}
}

// amount has a point always, as Marathon writes them.
func amount(v float64) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}
