package tasks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// rejectNameCollision returns an error if text is the ID of a service or job, but has selected another tenant's task.
// That task must not receive the user's input or connections.
func rejectNameCollision(ctx context.Context, nodes *client.Client, text string, t *mesos.Task) error {
	if !matchesTenantName(text, t) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serviceHintTimeout)
	defer cancel()
	id, paths := t.GetTaskId().GetValue(), []url.URL{{Path: "/v2/apps/" + text, RawQuery: "pods=true"}}
	if !strings.Contains(text, "/") {
		paths = append(paths, url.URL{Path: "/v1/jobs/" + text})
	}
	for _, path := range paths {
		err := nodes.GetJSON(ctx, path.String(), &struct{}{})
		if err == nil {
			return fmt.Errorf("%q is a service or job, but also matches the unrelated task %s: "+
				"use a task's ID, or /%[1]s for the service", text, id)
		}
		if status, ok := errors.AsType[*client.StatusError](err); !ok ||
			status.Code != http.StatusNotFound && status.Code != http.StatusForbidden {
			return fmt.Errorf("failed to check whether %q is a service or job; to select task %s, use its ID: %w", text, id, err)
		}
	}
	return nil
}

// matchesTenantName reports whether text matches only a name that a tenant can choose freely: that of a container in a
// group's pod, or a Kubernetes pod's NAMESPACE/NAME.
func matchesTenantName(text string, t *mesos.Task) bool {
	id, name := t.GetTaskId().GetValue(), t.GetName()
	if service := placement.ServiceOf(id); service != "" {
		container := strings.TrimPrefix(id, placement.InstanceOfTask(id)) // .NAME.INCARNATION in a pod
		return strings.Count(service, "/") > 1 && strings.HasPrefix(container, "."+name) &&
			(text == name || strings.HasSuffix(container, text))
	}
	return text == name && strings.Index(text, "/") > 0
}
