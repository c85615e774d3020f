package controller

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
)

func (c *Controller) reviewShortage(ctx context.Context, e kubernetes.ReviewShortage) error {
	var budgets struct{ Items []object.Budget }
	if err := c.api.Get(ctx, "/apis/policy/v1/poddisruptionbudgets", &budgets); err != nil {
		return err
	}
	review := kubernetes.Review{Active: map[string]bool{}, Budgets: budgets.Items}
	for _, agent := range e.Agents {
		total, err := c.cfg.AgentResources(ctx, agent)
		if err != nil {
			return err
		}
		review.Active[agent] = total != nil
	}
	return c.do(ctx, func(s *kubernetes.Scheduler, now time.Time) { s.FinishReview(now, e.PodUID, review) })
}

func (c *Controller) revertResize(ctx context.Context, e kubernetes.RevertResize) error {
	path := pathOf(kubernetes.Pods, e.Pod)
	var current object.Pod
	if err := c.api.Get(ctx, path, &current); err != nil || current.UID != e.Pod.UID {
		return err
	}
	spec := fields{
		"initContainers": resizePatch(current.Spec.InitContainers, e.Spec.InitContainers),
		"containers":     resizePatch(current.Spec.Containers, e.Spec.Containers),
	}
	if has := current.Spec.Resources; has != (object.Resources{}) {
		spec["resources"] = resourcesPatch(has, podLevelResources(has, e.Spec))
	}
	if err := c.api.Patch(ctx, path+"/resize", fields{"metadata": fields{"uid": e.Pod.UID}, "spec": spec}); err != nil {
		return err
	}
	return c.warn(ctx, "Pod", e.Pod, "ResizeReverted", e.Reason)
}

// podLevelResources returns the totals of the wanted specification, for those pod-level values that a pod has. A resize
// can add such values, and they must cover those of the containers.
func podLevelResources(has object.Resources, wanted object.PodSpec) object.Resources {
	wanted.Overhead = object.ResourceList{}
	p := object.Pod{Spec: wanted}
	replace := func(value *object.Quantity, total object.Quantity) {
		if *value > 0 && !math.IsInf(float64(total), 1) {
			*value = total
		}
	}
	replace(&has.Requests.CPU, p.Requests().CPU)
	replace(&has.Requests.Memory, p.Requests().Memory)
	replace(&has.Limits.CPU, p.Limits().CPU)
	replace(&has.Limits.Memory, p.Limits().Memory)
	return has
}

// resizePatch returns the changes that give containers their wanted resources.
func resizePatch(current, wanted []object.Container) []fields {
	patch := []fields{}
	for _, c := range current {
		// Unchanged containers are listed too, because a strategic merge could otherwise reorder them.
		if i := slices.IndexFunc(wanted, func(w object.Container) bool { return w.Name == c.Name }); i >= 0 {
			patch = append(patch, fields{"name": c.Name, "resources": resourcesPatch(c.Resources, wanted[i].Resources)})
		}
	}
	return patch
}

// resourcesPatch returns the values that differ. Kubernetes does not let a resize remove a value, so an added request
// becomes zero, and an added limit stays.
func resourcesPatch(has, want object.Resources) fields {
	requests, limits := fields{}, fields{}
	if has.Requests.CPU.Milli() != want.Requests.CPU.Milli() {
		requests["cpu"] = fmt.Sprint(want.Requests.CPU.Milli(), "m")
	}
	if has.Requests.Memory != want.Requests.Memory {
		requests["memory"] = formatBytes(want.Requests.Memory)
	}
	if want.Limits.CPU > 0 && has.Limits.CPU.Milli() != want.Limits.CPU.Milli() {
		limits["cpu"] = fmt.Sprint(want.Limits.CPU.Milli(), "m")
	}
	if want.Limits.Memory > 0 && has.Limits.Memory != want.Limits.Memory {
		limits["memory"] = formatBytes(want.Limits.Memory)
	}
	return fields{"requests": requests, "limits": limits}
}

func formatBytes(q object.Quantity) string {
	if int64(q)%(1<<20) == 0 {
		return fmt.Sprint(q.MiB(), "Mi")
	}
	return fmt.Sprint(int64(q))
}
