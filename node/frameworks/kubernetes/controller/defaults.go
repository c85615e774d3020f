package controller

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/kubeapi"
)

const (
	defaultsInterval = 30 * time.Second
	isDefaultClass   = "storageclass.kubernetes.io/is-default-class"
)

// maintainDefaults creates the objects that every cluster needs, whenever they are missing. Existing objects keep the
// administrator's changes.
//
// Scheduling must not wait for this: an admission webhook can reject all writes until its own pod has been scheduled.
func (c *Controller) maintainDefaults(ctx context.Context) {
	for ctx.Err() == nil {
		interval := defaultsInterval
		err := errors.Join(ensureDNSRole(ctx, c.api), ensureStorageClass(ctx, c.api), ensureHostPathPolicies(ctx, c.api))
		if err != nil {
			c.rejections.record(err)
			interval = reconnectInterval
		}
		pause(ctx, interval)
	}
}

// ensureStorageClass creates muster's StorageClass. It becomes the default unless another class already is.
func ensureStorageClass(ctx context.Context, api kubeapi.Client) error {
	var classes struct {
		Items []struct {
			Metadata struct {
				Name        string
				Annotations map[string]string
			}
		}
	}
	if err := api.Get(ctx, storageClasses, &classes); err != nil {
		return err
	}
	hasDefault := false
	for _, class := range classes.Items {
		if class.Metadata.Name == kubernetes.StorageClass {
			return nil
		}
		hasDefault = hasDefault || class.Metadata.Annotations[isDefaultClass] == "true"
	}
	return api.Create(ctx, storageClasses, fields{
		"metadata": fields{
			"name": kubernetes.StorageClass, "annotations": fields{isDefaultClass: strconv.FormatBool(!hasDefault)},
		},
		"provisioner": kubernetes.Provisioner, "volumeBindingMode": "WaitForFirstConsumer",
	})
}

// ensureDNSRole grants the permission that CoreDNS needs in addition to those of kube-proxy, whose certificate it
// shares.
func ensureDNSRole(ctx context.Context, api kubeapi.Client) error {
	const rbac, name = "rbac.authorization.k8s.io", "muster:dns"
	ensure := func(kind string, o fields) error {
		return ensureObject(ctx, api, "/apis/"+rbac+"/v1/"+kind, name, o)
	}
	if err := ensure("clusterroles", fields{"rules": []fields{{
		"apiGroups": []string{""}, "resources": []string{"namespaces"}, "verbs": []string{"list", "watch"},
	}}}); err != nil {
		return err
	}
	return ensure("clusterrolebindings", fields{
		"roleRef":  fields{"apiGroup": rbac, "kind": "ClusterRole", "name": name},
		"subjects": []fields{{"apiGroup": rbac, "kind": "User", "name": "system:kube-proxy"}},
	})
}

// ensureObject creates an object unless the collection has one with that name.
func ensureObject(ctx context.Context, api kubeapi.Client, collection, name string, o fields) error {
	if err := api.Get(ctx, collection+"/"+name, &struct{}{}); !kubeapi.HasCode(err, http.StatusNotFound) {
		return err
	}
	o["metadata"] = fields{"name": name}
	return api.Create(ctx, collection, o)
}
