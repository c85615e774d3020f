package cluster

import (
	"cmp"

	"muster/offers/resource"
	"muster/offers/task"
	"muster/offers/tenant"
)

// shareOf returns the group whose fair share a framework's task or executor counts toward, if any. f may be nil.
func (c *Cluster) shareOf(f *Framework, id string) string {
	switch {
	case f == nil:
		return ""
	case f.BuiltIn():
		return c.Tenants.ShareOf(tenant.PathOfTask(f.Info, id))
	}
	return f.Share
}

// frameworkShare returns the group whose fair share a whole framework counts toward; see Directory.ShareOf.
func (c *Cluster) frameworkShare(f *Framework) string {
	if f.Group == "" {
		return c.Tenants.ShareOf("")
	}
	return c.Tenants.ShareOf(tenant.PathOfFrameworks(f.Group))
}

// countToward moves resources from the share of the group in *current to that of another group. Either may be "".
func (c *Cluster) countToward(current *string, group, framework string, r resource.Set) {
	if *current != group {
		c.Allocator.CountUsage(framework, *current, r, -1)
		c.Allocator.CountUsage(framework, group, r, 1)
		*current = group
	}
}

// CountOffer counts a new offer toward the share of its group, if it has one.
func (c *Cluster) CountOffer(o *Offer) {
	o.share = cmp.Or(o.Group, o.Framework.Share)
	c.Allocator.CountOffer(o.Framework.ID, o.share, o.Resources, 1)
}

func (c *Cluster) countTask(t *task.Task) {
	c.countToward(&t.Share, c.shareOf(c.Frameworks[t.Framework], t.ID), t.Framework, *t.Resources)
}

func (c *Cluster) countExecutor(framework string, e *task.Executor) {
	group := c.shareOf(c.Frameworks[framework], e.Info.GetExecutorId().GetValue())
	c.countToward(&e.Share, group, framework, e.Resources)
}

// RecountShares assigns all frameworks, tasks and executors to their groups again, after the tenants have changed.
func (c *Cluster) RecountShares() {
	for _, f := range SortedValues(c.Frameworks) {
		if group := c.frameworkShare(f); group != f.Share {
			f.Share = group
			c.Allocator.UpdateFramework(c.Now, f.ID, f.Options())
		}
	}
	for _, a := range c.Agents { // the sums do not depend on the order
		for _, t := range a.Tasks {
			if !t.Freed {
				c.countTask(t)
			}
		}
		for framework, executors := range a.Executors {
			for _, e := range executors {
				c.countExecutor(framework, e)
			}
		}
	}
}
