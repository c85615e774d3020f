package offers

import (
	"muster/offers/acl"
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// rulesOf returns the policy for a group's frameworks.
func (m *Master) rulesOf(group string) tenant.Rules {
	d := m.Tenants
	d.Secured = m.Registry.Secured()
	d.Pushed = m.pushed
	return d.Rules(group, tenant.PathOfFrameworks(group))
}

// groupOfUser returns the group to which a principal is limited, or "".
func (m *Master) groupOfUser(principal string) string { return m.grants[principal].Group }

// confineFramework applies the policy of the principal's group, if it has one, to a new or updated FrameworkInfo.
func (m *Master) confineFramework(info *mesos.FrameworkInfo) (*mesos.FrameworkInfo, error) {
	group, id := m.groupOfUser(info.GetPrincipal()), info.GetId().GetValue()
	switch f, claimed := m.Frameworks[id], acl.GroupOf(info); {
	case claimed != "" && claimed != group:
		return nil, mesos.Errorf("'FrameworkInfo.labels': %s is '%.80s', which is not the group of principal '%s'",
			acl.GroupLabel, claimed, info.GetPrincipal())
	case f != nil && f.Group != group:
		return nil, errOtherGroup(f)
	case group == "":
		return info, nil
	case f == nil && id != "": // the ID would give access to the sandboxes of a framework that had it earlier
		return nil, registry.ErrFrameworkRemoved
	case f == nil && len(m.GroupFrameworks[group]) >= tenant.MaxFrameworks:
		return nil, mesos.Errorf("Group %s already has %d frameworks: remove some with `muster framework rm`",
			group, tenant.MaxFrameworks)
	}
	return m.rulesOf(group).ConfineFramework(info)
}

// checkOwner returns an error if a framework's user has changed groups since the framework was admitted.
func (m *Master) checkOwner(f *cluster.Framework) error {
	if f.Group != m.groupOfUser(f.Info.GetPrincipal()) {
		return errOtherGroup(f)
	}
	return nil
}

func errOtherGroup(f *cluster.Framework) error {
	return mesos.Errorf("Framework %s does not belong to your group: subscribe without a framework ID", f.ID)
}
