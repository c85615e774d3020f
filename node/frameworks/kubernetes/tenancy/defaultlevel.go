package tenancy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// The API server has baseline as its default level of Pod Security only if the cluster was created that way. In a
// cluster that gets the baseline later, the controller gives each namespace a label instead.

const (
	// chosenLabel holds the level that muster has chosen for a namespace. It is stale if enforceLabel differs.
	chosenLabel = "muster/pod-security"
	// unlabeledPolicy admits no pod to a namespace without a level. It exists once all namespaces have had one.
	unlabeledPolicy = "muster-unlabeled-namespaces"

	baselineLevel   = "baseline"
	privilegedLevel = "privileged"
)

func (p planner) hasUnlabeledPolicy() bool {
	_, exists := p.existing[key{admissionBindings, "", unlabeledPolicy}]
	return exists
}

// labelsNamespaces stays true if the API server's service is created again, because its image may ignore the default.
func (p planner) labelsNamespaces() bool {
	return p.cluster.Baseline && (p.LacksDefaultLevel || p.hasUnlabeledPolicy())
}

// otherNamespaces returns the active namespaces that have no group, except kube-system.
func (p planner) otherNamespaces() map[string]metadata {
	all := map[string]metadata{}
	for k, o := range p.existing {
		if k.kind == namespaces && k.name != systemNamespace && p.cluster.Namespaces[k.name] == "" && !o.Terminating() {
			all[k.name] = o
		}
	}
	return all
}

// unlabeledNamespaces returns the sorted names of the other namespaces that have no level.
func (p planner) unlabeledNamespaces() (names []string) {
	for name, o := range p.otherNamespaces() {
		if _, labeled := o.Labels[enforceLabel]; !labeled {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// chosenLevel returns a namespace's level if muster has chosen it, and otherwise "".
func chosenLevel(namespace metadata) string {
	if level := namespace.Labels[chosenLabel]; level == namespace.Labels[enforceLabel] {
		return level
	}
	return ""
}

func (p planner) admissionWithoutLevel() []manifest {
	if !p.labelsNamespaces() || (!p.hasUnlabeledPolicy() && len(p.unlabeledNamespaces()) > 0) {
		return nil
	}
	selector := fields{"matchExpressions": []fields{
		{"key": nameLabel, "operator": "NotIn", "values": []string{systemNamespace}},
		{"key": enforceLabel, "operator": "DoesNotExist"},
	}}
	return admissionPolicy(unlabeledPolicy, selector, []check{{
		"pods", `oldObject != null && object.spec == oldObject.spec`,
		`'muster has not given this namespace its level of Pod Security yet: try again'`,
	}})
}

// syncLevels sets or removes muster's labels. It reports whether there was nothing to do.
func (c *Controller) syncLevels(ctx context.Context, p planner) (complete bool, err error) {
	levels, err := c.chooseLevels(ctx, p)
	if err != nil {
		return false, err
	}
	for _, name := range slices.Sorted(maps.Keys(levels)) {
		k := key{namespaces, "", name}
		labels := fields{enforceLabel: levels[name], chosenLabel: levels[name]}
		// With the version, the patch cannot overwrite a level that an admin has just set.
		patch := fields{"metadata": fields{"name": name, "resourceVersion": p.existing[k].ResourceVersion, "labels": labels}}
		err = cmp.Or(err, ignoreCode(c.cfg.API.Patch(ctx, k.path(), patch), http.StatusConflict))
	}
	return len(levels) == 0, err
}

// chooseLevels returns the new levels by namespace. A nil level removes the labels.
func (c *Controller) chooseLevels(ctx context.Context, p planner) (map[string]any, error) {
	levels := map[string]any{}
	if !p.cluster.Baseline {
		for name, o := range p.otherNamespaces() {
			if chosenLevel(o) != "" {
				levels[name] = nil
			}
		}
	}
	unlabeled := p.unlabeledNamespaces()
	if !p.labelsNamespaces() || len(unlabeled) == 0 {
		return levels, nil
	}

	// Only the workloads from before the baseline keep their privileges.
	var privileged map[string]bool
	if !p.hasUnlabeledPolicy() {
		var err error
		if privileged, err = findPrivilegedNamespaces(ctx, c.cfg.API); err != nil {
			return nil, err
		}
	}
	for _, name := range unlabeled {
		levels[name] = baselineLevel
		if privileged[name] {
			levels[name] = privilegedLevel
		}
	}
	return levels, nil
}

// levelProblems names the namespaces that muster has left privileged, until an admin has decided.
func (p planner) levelProblems() (problems []string) {
	for name, o := range p.otherNamespaces() {
		if chosenLevel(o) == privilegedLevel {
			problems = append(problems, fmt.Sprintf("anyone who may create pods in the namespace %s can become root on the "+
				"nodes, because its workloads need more than the baseline: move them and run `kubectl label --overwrite "+
				"namespace %[1]s %s=baseline`, or accept that with `kubectl label namespace %[1]s %[3]s-`",
				name, enforceLabel, chosenLabel))
		}
	}
	slices.Sort(problems)
	return problems
}
