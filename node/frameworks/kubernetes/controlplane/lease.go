package controlplane

import (
	"context"
	"net/http"
	"os"
	"strings"
	"time"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/pki"
)

const leaseTimeout = 3 * time.Second

// releaseLease releases the leader lease of a program that has exited in this container. kube-controller-manager does
// not do that itself, so no pod would be replaced until the lease expires, just when an upgrade drains the nodes.
func (i *instance) releaseLease(ctx context.Context, program string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseTimeout)
	defer cancel()
	hostname, err := os.Hostname()
	if err != nil {
		return err
	}
	client, err := i.newClient(ClusterCA, pki.AdminGroup)
	if err != nil {
		return err
	}
	return releaseLeaseOf(ctx, kubeapi.Client{URL: i.Cluster.APIServer(), Transport: client.Transport}, program, hostname)
}

// releaseLeaseOf releases a lease only if its holder has the given host name, which is unique to a container.
// Kubernetes: client-go/tools/leaderelection/leaderelection.go, release.
func releaseLeaseOf(ctx context.Context, api kubeapi.Client, name, hostname string) error {
	path := "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" + name
	var lease struct {
		Metadata struct{ ResourceVersion string }
		Spec     struct{ HolderIdentity string }
	}
	err := api.Get(ctx, path, &lease)
	if err == nil && strings.HasPrefix(lease.Spec.HolderIdentity, hostname+"_") {
		err = api.Patch(ctx, path, object{
			"metadata": object{"resourceVersion": lease.Metadata.ResourceVersion}, "spec": object{"holderIdentity": ""},
		})
	}
	if kubeapi.HasCode(err, http.StatusNotFound, http.StatusConflict) { // another instance has taken over
		return nil
	}
	return err
}
