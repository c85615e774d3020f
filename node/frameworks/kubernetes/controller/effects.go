package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/object"
)

type fields = kubeapi.Object

const (
	nodes          = "/api/v1/nodes"
	volumes        = "/api/v1/persistentvolumes"
	storageClasses = "/apis/storage.k8s.io/v1/storageclasses"
)

func pathOf(kind kubernetes.Kind, r object.Ref) string {
	return "/api/v1/namespaces/" + r.Namespace + "/" + string(kind) + "/" + r.Name
}

// ifUID returns DeleteOptions that spare a later object with the same name.
func ifUID(uid string) fields { return fields{"preconditions": fields{"uid": uid}} }

// annotate returns a patch that sets an annotation, or removes it if the value is nil.
func annotate(key string, value any) fields {
	return fields{"metadata": fields{"annotations": fields{key: value}}}
}

func (c *Controller) applyEffects(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-c.effects:
			// These codes mean that the object has changed since the decision, which the scheduler will observe.
			err := c.apply(ctx, e)
			if err != nil && ctx.Err() == nil && !kubeapi.HasCode(err, http.StatusNotFound, http.StatusConflict) {
				c.cfg.Log.Warn("failed to update Kubernetes", "store", c.cfg.Store, "err", err)
				c.rejections.record(err)
			}
		}
	}
}

func (c *Controller) apply(ctx context.Context, e kubernetes.Effect) error {
	switch e := e.(type) {
	case kubernetes.RetryPod: // kube-scheduler retries a pod that has changed
		return c.api.Patch(ctx, pathOf(kubernetes.Pods, e.Pod), annotate("muster/offered-at", time.Now()))
	case kubernetes.RevertResize:
		return c.revertResize(ctx, e)
	case kubernetes.ReviewShortage:
		return c.reviewShortage(ctx, e)
	case kubernetes.EvictPod:
		return c.evictPod(ctx, e.Pod)
	case kubernetes.DeletePod:
		return c.deletePod(ctx, e)
	case kubernetes.FailPod: // the kubelet could overwrite a phase that is set directly
		if err := c.patchPodSpec(ctx, e.Pod, fields{"activeDeadlineSeconds": 1}); err != nil {
			return err
		}
		return c.warn(ctx, "Pod", e.Pod, "OutOfResources", e.Reason)
	case kubernetes.SetTolerations:
		return c.patchPodSpec(ctx, e.Pod, fields{"tolerations": e.Tolerations})
	case kubernetes.UpdateNode:
		return c.updateNode(ctx, e)
	case kubernetes.ReportNodeStopped:
		return c.reportNodeStopped(ctx, e)
	case kubernetes.DeleteNode:
		unchanged := fields{"uid": e.UID, "resourceVersion": e.Version}
		return c.api.Delete(ctx, nodes+"/"+e.Name, fields{"preconditions": unchanged})
	case kubernetes.CreateVolume:
		return c.createVolume(ctx, e)
	case kubernetes.DeleteVolume:
		return c.deleteVolume(ctx, e)
	case kubernetes.RejectClaim:
		return errors.Join(
			c.warn(ctx, "PersistentVolumeClaim", e.Claim, "ProvisioningFailed", e.Reason),
			c.api.Patch(ctx, pathOf(kubernetes.Claims, e.Claim), annotate("volume.kubernetes.io/selected-node", nil)))
	case kubernetes.FindVolume:
		total, err := c.cfg.AgentResources(ctx, e.Agent)
		if err != nil || total == nil {
			return err
		}
		return c.do(ctx, func(s *kubernetes.Scheduler, _ time.Time) { s.CheckVolume(e, total) })
	case kubernetes.SearchVolume:
		found, err := c.cfg.SearchVolume(ctx, e.Name)
		if err != nil {
			return err
		}
		return c.do(ctx, func(s *kubernetes.Scheduler, _ time.Time) { s.FinishSearch(e.Name, found) })
	case kubernetes.SignCertificates:
		certificates, err := c.cfg.SignNode(e.Node, e.Agent, e.Request)
		if err != nil {
			return fmt.Errorf("sign the certificates of node %s: %w", e.Node, err)
		}
		return c.do(ctx, func(s *kubernetes.Scheduler, _ time.Time) { s.SendCertificates(e.Node, certificates) })
	}
	return fmt.Errorf("unknown effect %T", e)
}

func (c *Controller) patchPodSpec(ctx context.Context, pod object.Ref, spec fields) error {
	return c.api.Patch(ctx, pathOf(kubernetes.Pods, pod), fields{"metadata": fields{"uid": pod.UID}, "spec": spec})
}

func (c *Controller) evictPod(ctx context.Context, pod object.Ref) error {
	err := c.api.Create(ctx, pathOf(kubernetes.Pods, pod)+"/eviction", fields{
		"apiVersion": "policy/v1", "kind": "Eviction",
		"metadata": fields{"name": pod.Name}, "deleteOptions": ifUID(pod.UID),
	})
	if kubeapi.HasCode(err, http.StatusTooManyRequests) {
		return c.warn(ctx, "Pod", pod, "DrainBlocked", "muster is draining the node: "+errors.Unwrap(err).Error())
	}
	return err
}

// deletePod deletes a pod with the condition DisruptionTarget, by which a Job can tell a disruption from a failure.
func (c *Controller) deletePod(ctx context.Context, e kubernetes.DeletePod) error {
	const reason = "DeletedByMuster"
	path, options := pathOf(kubernetes.Pods, e.Pod), ifUID(e.Pod.UID)
	status := fields{"conditions": []fields{{
		"type": "DisruptionTarget", "status": "True", "reason": reason, "message": e.Reason,
		"lastTransitionTime": time.Now(),
	}}}
	if e.Force {
		status["phase"], options["gracePeriodSeconds"] = "Failed", 0
	}
	return errors.Join(
		c.api.Patch(ctx, path+"/status", fields{"metadata": fields{"uid": e.Pod.UID}, "status": status}),
		c.api.Delete(ctx, path, options),
		c.warn(ctx, "Pod", e.Pod, reason, e.Reason))
}

// warn creates a warning Event. Its name is fixed, so a repeated warning is a conflict instead of another Event.
func (c *Controller) warn(ctx context.Context, kind string, r object.Ref, reason, message string) error {
	return c.api.Create(ctx, "/api/v1/namespaces/"+r.Namespace+"/events", fields{
		"metadata":       fields{"name": fmt.Sprintf("%s.%x", r.UID, reason)},
		"involvedObject": reference(kind, r), "source": fields{"component": "muster"},
		"type": "Warning", "reason": reason, "message": message,
		"firstTimestamp": time.Now(), "lastTimestamp": time.Now(), "count": 1,
	})
}

func reference(kind string, r object.Ref) fields {
	return fields{"apiVersion": "v1", "kind": kind, "namespace": r.Namespace, "name": r.Name, "uid": r.UID}
}
