package workload

import (
	"muster/isolate"
	"muster/node/agent/sandbox"
	"muster/node/agent/spec"
	"muster/node/agent/volume"
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// Spec returns the specification of a task's container.
func (w *Workload) Spec(t *Task) isolate.Spec {
	info := t.Info()
	all := t.Claim.All
	s := isolate.Spec{
		ID:          t.ContainerID(),
		Command:     info.GetCommand(),
		Container:   info.GetContainer(),
		Env:         w.environment(t, all.AllocatedRoles()),
		Hostname:    info.GetContainer().GetHostname(),
		Sandbox:     t.Launch.GetDirectory(),
		Resources:   all,
		Roles:       all.AllocatedRoles(),
		Limits:      spec.Limits(info.GetLimits()),
		Volumes:     volume.Mounts(t.Claim.Volumes),
		HiddenPaths: w.HiddenPaths,
		Revocable:   t.revocable(),
		Batch:       t.requestsBatch(),
		Workload:    isolate.WorkloadName(t.Framework.Info.GetName(), info),
		BuiltIn:     t.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal,
		Restart:     t.Restart.Exit != nil,

		SecretGrants:  t.Launch.GetSecretGrants(),
		WritableLayer: t.WritableLayer(),
		Overcommitted: tasklabel.Value(info.GetLabels(), tasklabel.Overcommitted) == "true",
	}
	if s.BuiltIn { // other frameworks must not decide what a cached tag stands for, or raise their limits
		s.ImagePins = tasklabel.ImagePinsOf(info.GetLabels())
		w.applyProjectAddresses(t, &s)
		options := composelabel.OfTask(info.GetLabels().GetLabels())
		s.RunAsInit, s.HighLimits = options.CommandIsPID1, options.HighLimits
		s.DockerRestrictions = options.DockerRestrictions
	}
	if w.Host.SwitchUser {
		s.User = t.Launch.GetUser()
	}
	if e := t.Executor; !e.IsCommandTask() {
		s.Parent, s.ParentSandbox, s.TopLevelSandbox = e.ContainerID(), e.Launch.GetDirectory(), e.Launch.GetDirectory()
		if !isolate.NeedsNetworkNamespace(s.Container) {
			s.Hostname = ""
		}
		spec.ShareLimits(&s, info.GetContainer())
		sandbox.MountParentVolumes(&s, e.Launch.GetDirectory(), e.Claim.Volumes)
	}
	w.applyInitSteps(t, &s)
	return s
}

// WritableLayer returns the ID of the task's persistent writable layer, or "". Other frameworks than the built-in ones
// cannot select a layer, because they could name that of any service.
func (t *Task) WritableLayer() string {
	if t.Framework.Info.GetPrincipal() != acl.BuiltInPrincipal || !t.Executor.IsCommandTask() {
		return ""
	}
	return tasklabel.Value(t.Info().GetLabels(), tasklabel.WritableLayer)
}

// ExecutorSpec returns the specification of an executor's container.
func (w *Workload) ExecutorSpec(e *Executor) isolate.Spec {
	info, resources := e.Info(), e.Allocation.Resources
	s := isolate.Spec{
		ID:          e.ContainerID(),
		Pause:       e.AgentManaged(),
		Container:   info.GetContainer(),
		Env:         w.executorEnvironment(e, resources.AllocatedRoles()),
		Hostname:    info.GetContainer().GetHostname(),
		Sandbox:     e.Launch.GetDirectory(),
		Resources:   resources,
		Roles:       resources.AllocatedRoles(),
		Limits:      e.Allocation.Limits,
		Volumes:     volume.Mounts(e.Allocation.Volumes),
		HiddenPaths: w.HiddenPaths,
		Revocable:   resources.NonRevocable().Scalar("cpus") == 0 && resources.Scalar("cpus") > 0,
		Batch:       e.requestsBatch(),

		SecretGrants: e.Launch.GetSecretGrants(),
	}
	if !e.AgentManaged() {
		s.Command = info.GetCommand()
	}
	if w.Host.SwitchUser {
		s.User = e.Launch.GetUser()
	}
	w.addAgentSocket(e, &s)
	return s
}
