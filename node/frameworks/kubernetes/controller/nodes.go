package controller

import (
	"context"
	"time"

	"muster/node/frameworks/kubernetes"
)

// ObserveMachines calls kubernetes.Scheduler.ObserveMachines.
func (c *Controller) ObserveMachines(ctx context.Context, hosts map[string]string) error {
	return c.do(ctx, func(s *kubernetes.Scheduler, _ time.Time) { s.ObserveMachines(hosts) })
}

func (c *Controller) updateNode(ctx context.Context, e kubernetes.UpdateNode) error {
	labels := fields{}
	for key, value := range e.Labels {
		if labels[key] = value; value == "" {
			labels[key] = nil
		}
	}
	metadata, spec := fields{"resourceVersion": e.Version, "labels": labels}, fields{"taints": e.Taints}
	if e.Uncordon {
		metadata["annotations"], spec["unschedulable"] = fields{"muster/draining": nil}, nil
	} else if e.Cordon != "" {
		metadata["annotations"], spec["unschedulable"] = fields{"muster/draining": e.Cordon}, true
	}
	return c.api.Patch(ctx, nodes+"/"+e.Name, fields{"metadata": metadata, "spec": spec})
}

func (c *Controller) reportNodeStopped(ctx context.Context, e kubernetes.ReportNodeStopped) error {
	return c.api.Patch(ctx, nodes+"/"+e.Name+"/status", fields{"status": fields{"conditions": []fields{{
		"type": "Ready", "status": "False", "reason": "NodeStopped", "message": e.Reason,
		"lastTransitionTime": time.Now(),
	}}}})
}
