package problems

import (
	"path"
	"strings"

	"muster/offers/tenant"
)

// A problem's owner is a path in the tree of groups. It decides both who sees the problem and which silences match it.
// A service's path is its ID. The paths of other objects have a segment with an underscore, which no service's ID has.
// The problems of the nodes and of the cluster have the empty owner, which belongs to the admins.

// OwnerOfJob returns the owner of a job's problems, such as /shop/_jobs/report for shop.report.
func OwnerOfJob(id string) string {
	group, name := path.Split(tenant.PathOfJob(id))
	return group + "_jobs/" + name
}

// OwnerOfFramework returns the owner of the problems of a framework and its tasks. The group may be "".
func OwnerOfFramework(group, id string) string { return tenant.PathOfFrameworks(group) + "/" + id }

// ownerOfLimit returns the owner of the problem with a group's share, or with a total if group is "".
func ownerOfLimit(group string) string {
	if group == "" {
		return ""
	}
	return group + "/_limits"
}

// ownerOfSubject returns the owner that follows from a subject's name, or "".
func ownerOfSubject(subjectType, name string) string {
	switch subjectType {
	case "service":
		return name
	case "job":
		return OwnerOfJob(name)
	}
	return ""
}

// belongsTo reports whether the problem's owner is the given path, or lies below it. A path that ends with a slash
// matches only the owners below it.
func (p Problem) belongsTo(path string) bool {
	return p.owner == path || tenant.Contains(strings.TrimSuffix(path, "/"), p.owner)
}
