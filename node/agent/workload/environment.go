package workload

import (
	"maps"
	"net"
	"time"

	"muster/isolate"
	"muster/node/agent/spec"
	"muster/node/agent/supervise"
	"muster/offers/mesos"
)

// environment returns the complete environment of a task's command.
func (w *Workload) environment(t *Task, roles []string) []string {
	env := w.frameworkEnvironment(t.Executor, t.Launch)
	if w.Host.SwitchUser {
		env["USER"] = t.User() // an init step can have its own user
	}
	env["MESOS_TASK_ID"] = t.Key.Task
	if !t.Executor.IsCommandTask() && !isolate.NeedsNetworkNamespace(t.Info().GetContainer()) {
		if ip := FirstAddress(w.networksOf(t)); ip != "" { // Mesos: src/launcher/default_executor.cpp
			env["MESOS_CONTAINER_IP"] = ip
		}
	}
	setContainerName(env, t.Info().GetContainer(), t.Launch)
	return finishEnvironment(env, t.Info().GetCommand(), roles)
}

// setContainerName sets MESOS_CONTAINER_NAME to the name that a Docker container would have. Some applications use the
// variable to detect that they run under Mesos.
// Mesos: src/docker/docker.cpp, Docker::RunOptions::create.
func setContainerName(env map[string]string, c *mesos.ContainerInfo, l launchRecord) {
	if c.GetType() == mesos.ContainerInfo_DOCKER {
		env["MESOS_CONTAINER_NAME"] = "mesos-" + l.GetContainerId()
	}
}

func FirstAddress(networks []*mesos.NetworkInfo) string {
	for _, n := range networks {
		for _, a := range n.GetIpAddresses() {
			return a.GetIpAddress()
		}
	}
	return ""
}

// launchRecord provides the fields that the launch records of tasks and executors have in common.
type launchRecord interface {
	GetContainerId() string
	GetDirectory() string
	GetUser() string
}

// frameworkEnvironment returns the variables that tasks and executors have in common.
// Mesos: src/slave/slave.cpp, executorEnvironment.
func (w *Workload) frameworkEnvironment(e *Executor, l launchRecord) map[string]string {
	env := w.Host.Environment(l.GetDirectory(), l.GetContainerId(), l.GetUser())
	maps.Copy(env, map[string]string{
		"MESOS_EXECUTOR_ID":  e.ID,
		"MESOS_FRAMEWORK_ID": e.Framework.ID,
		"MESOS_AGENT_ID":     w.AgentID,
		"MESOS_SLAVE_ID":     w.AgentID,
		"MESOS_CHECKPOINT":   "0",
	})
	if e.Framework.Info.GetCheckpoint() {
		env["MESOS_CHECKPOINT"] = "1"
	}
	return env
}

// executorEnvironment returns the complete environment of an executor.
func (w *Workload) executorEnvironment(e *Executor, roles []string) []string {
	env := w.frameworkEnvironment(e, e.Launch)
	env["MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD"] = mesos.FormatDuration(w.ShutdownGracePeriod(e))
	if e.Framework.Info.GetCheckpoint() {
		env["MESOS_RECOVERY_TIMEOUT"] = mesos.FormatDuration(w.RecoveryTimeout)
		// Keep the backoff well below the reregistration timeout, so that the executor gets several attempts.
		env["MESOS_SUBSCRIPTION_BACKOFF_MAX"] = mesos.FormatDuration(min(2*time.Second, w.ReregistrationTimeout/2))
	} else {
		delete(env, "MESOS_CHECKPOINT") // pymesos treats any value as true
	}
	setContainerName(env, e.Info().GetContainer(), e.Launch)
	env["MESOS_HTTP_COMMAND_EXECUTOR"] = "0"
	// Do not set the variable for a container with an image. The host's libmesos is not available in the image, and the
	// variable would keep Java from finding the image's own copy.
	if w.Host.NativeLibrary != "" && !supervise.HasImage(e.Info().GetContainer()) {
		for _, name := range []string{"MESOS_NATIVE_JAVA_LIBRARY", "MESOS_NATIVE_LIBRARY"} {
			if _, set := env[name]; !set {
				env[name] = w.Host.NativeLibrary
			}
		}
	}
	env["LIBPROCESS_PORT"] = "0"
	// Cannot fail: the agent's Config.withDefaults sets the endpoint.
	env["LIBPROCESS_IP"], _, _ = net.SplitHostPort(w.Host.Endpoint)
	// The token is set even if authentication is off, because it may be turned on while the executor runs.
	env["MESOS_EXECUTOR_AUTHENTICATION_TOKEN"] = e.Launch.GetToken()
	return finishEnvironment(env, e.Info().GetCommand(), roles)
}

// finishEnvironment adds the command's variables to env and returns it as KEY=value pairs. The command's variables
// override all others except MESOS_ALLOCATION_ROLE.
func finishEnvironment(env map[string]string, command *mesos.CommandInfo, roles []string) []string {
	spec.AddVariables(env, command)
	if len(roles) > 0 {
		env["MESOS_ALLOCATION_ROLE"] = roles[0]
	}
	return spec.EnvList(env)
}
