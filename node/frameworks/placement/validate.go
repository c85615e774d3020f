package placement

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/operation"
	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/validate"
)

// Validate checks that the cluster's settings allow a definition, and that it can be launched. The error is a
// definition.Errors.
func (p Policy) Validate(a *definition.App) error {
	if err := p.validateHooks(a); err != nil {
		return err
	}
	return p.ValidateInstance(a, sampleInstance(a))
}

// ValidateInstance is like Validate, for a scheduler whose task IDs and variables differ from those of services.
func (p Policy) ValidateInstance(a *definition.App, i *Instance) error {
	if err := p.CheckRole(a.Role); err != nil {
		return invalid("/role", "%v", err)
	}
	for _, user := range commandUsers(a) {
		if err := p.checkUser("/user", user); err != nil {
			return err
		}
	}
	return validateLaunch(a, i, p.CheckTask)
}

// checkUser checks that the cluster's settings allow a user to run commands. path is the field that names the user.
func (p Policy) checkUser(path, user string) error {
	switch name, named := acl.UserName(user); {
	case p.NoRoot && name == "root":
		return invalid(path, "tasks may not run as root, because no_root_submissions is set: name another user")
	case p.NamedUsers && !named:
		return invalid(path, "%q must be a user name, not a number, because ACLs restrict run_tasks", user)
	}
	return nil
}

// CheckRole checks that a framework may subscribe to a role.
func (p Policy) CheckRole(role string) error {
	if err := resource.ValidateRole(role); err != nil {
		return err
	}
	if len(p.Roles) > 0 && role != "*" && !slices.Contains(p.Roles, role) {
		return fmt.Errorf("role %q is not in the setting roles (%s)", role, strings.Join(p.Roles, ", "))
	}
	return nil
}

// Users returns the users that a service's tasks and hooks run as.
func Users(a *definition.App) []string { return append(commandUsers(a), hookUsers(a)...) }

// commandUsers returns the users of a definition's commands and init steps.
func commandUsers(a *definition.App) (users []string) {
	if a.Pod == nil {
		users = []string{cmp.Or(a.User, "root")}
		for _, step := range a.InitSteps {
			users = append(users, cmp.Or(step.User, users[0]))
		}
		return users
	}
	for _, c := range a.Pod.Containers {
		users = append(users, cmp.Or(c.User, a.User, "root"))
	}
	return users
}

// Validate checks that a definition can be launched. It plans an instance on an offer that has everything the
// definition needs, and runs the leader's validation on the resulting operations. The error is a definition.Errors.
func Validate(a *definition.App) error { return validateLaunch(a, sampleInstance(a), nil) }

// sampleInstance returns a placeholder instance for validation. It has a high incarnation number, so that its task IDs
// have the maximum length.
func sampleInstance(a *definition.App) *Instance {
	return NewInstance(a, InstanceID(a.ID, "00000000-0000-4000-8000-000000000000"), 1_000_000)
}

func validateLaunch(a *definition.App, i *Instance, checkTask func(*mesos.TaskInfo) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = invalid("/", "cannot be launched: failed to build the task: %v", p)
		}
	}()
	for n, network := range a.Networks {
		if network.Mode == definition.ContainerNetwork && network.Name == "" {
			return invalid(fmt.Sprintf("/networks(%d)/name", n), "is required, because the cluster has no default network")
		}
	}
	operations, err := tryLaunch(a, i)
	if err == nil && checkTask != nil {
		err = checkTasks(operations, checkTask)
	}
	// Prefer the error from Validate, which usually names the invalid field.
	if errors.Is(err, errBuilderPanic) {
		return cmp.Or(a.Validate(), invalid("/", "cannot be launched: %v", err))
	}
	if err != nil {
		return invalid("/", "cannot be launched: %v", err)
	}
	return nil
}

func checkTasks(operations []*mesos.Offer_Operation, check func(*mesos.TaskInfo) error) error {
	for _, op := range operations {
		for _, t := range op.GetLaunch().GetTaskInfos() {
			if err := check(t); err != nil {
				return err
			}
		}
		for _, t := range op.GetLaunchGroup().GetTaskGroup().GetTasks() {
			if err := check(t); err != nil {
				return fmt.Errorf("container %s: %w", t.GetName(), err)
			}
		}
	}
	return nil
}

func invalid(path, format string, args ...any) error {
	return definition.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}

// tryLaunch returns the operations that launch one instance, if the leader would accept them.
func tryLaunch(a *definition.App, i *Instance) ([]*mesos.Offer_Operation, error) {
	if err := resource.ValidateRole(a.Role); err != nil {
		return nil, err
	}
	total, err := idealResources(a)
	if err != nil {
		return nil, err
	}
	o := &Offer{Node: &Node{Agent: "agent", Host: "host"}, Role: a.Role}
	o.free, o.revocable = total.NonRevocable().Allocate(a.Role), total.Revocable().Allocate(a.Role)
	if _, short := pickPorts(availablePorts(o.free, a), hostPorts(a), nil, nil); short != "" {
		return nil, fmt.Errorf("the task would not fit even on an empty node: %s", short)
	}
	if err := o.launch(withoutDiskConstraints(a), i, rand.New(rand.NewPCG(0, 0))); err != nil {
		return nil, err
	}
	operations := o.allOperations()
	return operations, validateOperations(operations, total, a.Role)
}

// idealResources returns the resources of an agent that fits one instance exactly, and has all ports.
func idealResources(a *definition.App) (resource.Set, error) {
	scalar := func(name string, amount float64) *mesos.Resource {
		return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &amount}}
	}
	all := []*mesos.Resource{{
		Name: proto.String("ports"), Type: mesos.Value_RANGES.Enum(),
		Ranges: &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: proto.Uint64(1), End: proto.Uint64(65535)}}},
	}}
	for _, n := range needs(a, true) {
		r := scalar(n.name, units(n.milli))
		if a.Revocable {
			r.Revocable = &mesos.Resource_RevocableInfo{}
		}
		all = append(all, r)
	}
	for n, v := range persistent(a) {
		if v.root() {
			continue
		}
		root := proto.String(fmt.Sprintf("/disk%d", n))
		source := &mesos.Resource_DiskInfo_Source{
			Type: mesos.Resource_DiskInfo_Source_PATH.Enum(), Path: &mesos.Resource_DiskInfo_Source_Path{Root: root},
		}
		if v.Type == "mount" {
			source = &mesos.Resource_DiskInfo_Source{
				Type: mesos.Resource_DiskInfo_Source_MOUNT.Enum(), Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: root},
			}
		}
		disk := scalar("disk", v.Size)
		disk.Disk = &mesos.Resource_DiskInfo{Source: source}
		all = append(all, disk)
	}
	if !a.IsResident() && len(a.AcceptedResourceRoles) > 0 && !slices.Contains(a.AcceptedResourceRoles, "*") {
		if a.Role == "*" || !slices.Contains(a.AcceptedResourceRoles, a.Role) {
			return resource.Set{}, fmt.Errorf("acceptedResourceRoles contains neither \"*\" nor the role %q", a.Role)
		}
		for _, r := range all {
			r.Reservations = []*mesos.Resource_ReservationInfo{{
				Type: mesos.Resource_ReservationInfo_STATIC.Enum(), Role: &a.Role,
			}}
		}
	}
	return resource.FromProto(all)
}

// withoutDiskConstraints returns a copy of a definition whose volumes accept a disk at any path.
func withoutDiskConstraints(a *definition.App) *definition.App {
	if !a.IsResident() {
		return a
	}
	relax := func(p *definition.Persistent) *definition.Persistent {
		if p == nil {
			return nil
		}
		return &definition.Persistent{Type: p.Type, Size: p.Size, MaxSize: p.MaxSize}
	}
	out := *a
	if a.Pod != nil {
		pod := *a.Pod
		out.Pod, pod.Volumes = &pod, slices.Clone(pod.Volumes)
		for n := range pod.Volumes {
			pod.Volumes[n].Persistent = relax(pod.Volumes[n].Persistent)
		}
		return &out
	}
	container := *a.Container
	out.Container, container.Volumes = &container, slices.Clone(container.Volumes)
	for n := range container.Volumes {
		container.Volumes[n].Persistent = relax(container.Volumes[n].Persistent)
	}
	return &out
}

// validateOperations checks the operations of an ACCEPT call in order, as the leader does.
func validateOperations(operations []*mesos.Offer_Operation, total resource.Set, role string) error {
	var capabilities mesos.AgentCapabilities
	for c := range mesos.AgentInfo_Capability_Type_name {
		capabilities = append(capabilities, &mesos.AgentInfo_Capability{Type: mesos.AgentInfo_Capability_Type(c).Enum()})
	}
	framework := &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: proto.String("framework")}, Roles: []string{role},
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}
	offered := operation.NewOffered(total.Allocate(role))
	preparer := task.Preparer{Framework: framework.Id, Role: role}
	for _, op := range operations {
		place := validate.LaunchContext{
			Framework: "framework", Tasks: &task.Table{}, Agent: "agent", Capabilities: capabilities,
			Available: offered.Available(),
		}
		var err error
		switch op.GetType() {
		case mesos.Offer_Operation_LAUNCH:
			err = place.ValidateTask(preparer.Task(op.GetLaunch().GetTaskInfos()[0]))
		case mesos.Offer_Operation_LAUNCH_GROUP:
			err = place.ValidateGroup(preparer.Group(op.GetLaunchGroup()))
		default:
			agent := &validate.Agent{ID: "agent", Capabilities: capabilities, Total: total}
			err = applyOperation(op, offered, agent, validate.Client{Principal: acl.BuiltInPrincipal, Framework: framework})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func applyOperation(op *mesos.Offer_Operation, offered *operation.Offered, a *validate.Agent, by validate.Client) error {
	op, err := operation.Upgrade(op, a.Total, by.Framework.GetRoles()[0])
	if err != nil {
		return err
	}
	if err := validate.Operation(op, a, by); err != nil {
		return err
	}
	conversions, err := resource.Convert(op)
	if err != nil {
		return err
	}
	return offered.Convert(op, conversions)
}
