package controller

import (
	"context"
	"fmt"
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
	if err := c.api.Patch(ctx, path+"/resize", fields{"metadata": fields{"uid": e.Pod.UID}, "spec": fields{
		"initContainers": resizePatch(current.Spec.InitContainers, e.Spec.InitContainers),
		"containers":     resizePatch(current.Spec.Containers, e.Spec.Containers),
	}}); err != nil {
		return err
	}
	return c.warn(ctx, "Pod", e.Pod, "ResizeReverted", e.Reason)
}

// resizePatch returns the changes that give containers their wanted resources. Kubernetes does not let a resize remove
// a value, so an added request becomes zero, and an added limit stays.
func resizePatch(current, wanted []object.Container) []fields {
	patch := []fields{}
	for _, c := range current {
		i := slices.IndexFunc(wanted, func(w object.Container) bool { return w.Name == c.Name })
		if i < 0 {
			continue
		}
		requests, limits, has, want := fields{}, fields{}, c.Resources, wanted[i].Resources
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
		// Unchanged containers are listed too, because a strategic merge could otherwise reorder them.
		patch = append(patch, fields{"name": c.Name, "resources": fields{"requests": requests, "limits": limits}})
	}
	return patch
}

func formatBytes(q object.Quantity) string {
	if int64(q)%(1<<20) == 0 {
		return fmt.Sprint(q.MiB(), "Mi")
	}
	return fmt.Sprint(int64(q))
}
