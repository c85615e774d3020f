package tenant

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/capability"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

// maxFrameworkSize keeps one group from filling the space for all FrameworkInfos.
const maxFrameworkSize = 16 << 10

// MaxFrameworks limits the frameworks of one group, because all groups share the space for them.
const MaxFrameworks = 200

// ConfineFramework checks the FrameworkInfo that a group's deployer has sent, and returns a copy with the group's label.
// A framework that selects no pools gets those of the group, unless the group may use the default pool.
func (rules Rules) ConfineFramework(f *mesos.FrameworkInfo) (*mesos.FrameworkInfo, error) {
	f = proto.CloneOf(f)
	f.Labels = withLabel(f.Labels, acl.GroupLabel, rules.Group)
	if pool.OfFramework(f) == nil && !rules.Pools.Includes(pool.Default) {
		f.Labels = withLabel(f.Labels, pool.Label, pool.All)
	}
	r := Review{Rules: rules}
	if pools := pool.OfFramework(f); !slices.Contains(pools, pool.All) { // only the group's pools are offered
		r.checkPools(pools)
	}
	for _, role := range capability.Roles(f) {
		r.CheckRole(role)
	}
	r.DenyIf(f.GetName() == "marathon" || f.GetName() == "metronome", "name: %q, a built-in scheduler", f.GetName())
	r.DenyIf(proto.Size(f) > maxFrameworkSize, "a FrameworkInfo of more than %d bytes", maxFrameworkSize)
	return f, r.Err()
}

// CheckRole denies a resource role other than *, that of the top-level group, and the given exceptions.
func (r *Review) CheckRole(role string, exceptions ...string) {
	topLevel := OwnRole(r.Group)
	r.DenyIf(role != "*" && role != topLevel && !slices.Contains(exceptions, role),
		"role: %.80q (use * or %s)", role, topLevel)
}

// CheckOperation denies everything but launches. Reservations and volumes outlive their framework, and all users of
// their resource role can take them.
func (rules Rules) CheckOperation(op *mesos.Offer_Operation) error {
	r := Review{Rules: rules}
	r.DenyIf(!op.Launches(), "the operation %s (keep data in a service with a volume)", op.GetType())
	return r.Err()
}

// DNSName returns the name under which a framework's tasks appear in the zone .mesos. A group could otherwise take the
// names of other frameworks.
func DNSName(f *mesos.FrameworkInfo) string {
	if acl.GroupOf(f) != "" {
		return f.GetId().GetValue()
	}
	return f.GetName()
}

// BackendID returns the ID of a task in the network map. A group could otherwise take the ID of another task.
func BackendID(f *mesos.FrameworkInfo, task string) string {
	if acl.GroupOf(f) != "" {
		return f.GetId().GetValue() + "." + task
	}
	return task
}

// withLabel returns a copy of labels in which a key has only the given value.
func withLabel(labels *mesos.Labels, key, value string) *mesos.Labels {
	others := slices.DeleteFunc(slices.Clone(labels.GetLabels()), func(l *mesos.Label) bool { return l.GetKey() == key })
	return &mesos.Labels{Labels: append(others, &mesos.Label{Key: &key, Value: &value})}
}
