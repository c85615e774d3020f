package controlplane

import (
	"context"
	"fmt"

	"muster/node/frameworks/kubernetes/pki"
)

// Limits on the request rate of kube-controller-manager and kube-scheduler.
const (
	clientQPS   = 200
	clientBurst = 400
)

// schedulerFormat makes kube-scheduler pass all feasible nodes to the extender, because any of them may be the only one
// with an offer.
const schedulerFormat = `apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: %q, qps: %d, burst: %d}
percentageOfNodesToScore: 100
extenders:
- {urlPrefix: "http://%s", filterVerb: filter, bindVerb: bind, nodeCacheCapable: true, httpTimeout: 30s}
`

func (i *instance) prepareControllerManager(ctx context.Context) ([]string, error) {
	args, kubeconfig, err := i.prepareAPIClient(ctx, "kube-controller-manager")
	if err != nil {
		return nil, err
	}
	ca := i.files.caCertificate(ClusterCA)
	return append(args,
		"--kubeconfig="+kubeconfig, fmt.Sprint("--kube-api-qps=", clientQPS),
		fmt.Sprint("--kube-api-burst=", clientBurst), "--cluster-name="+i.Cluster.Name, "--root-ca-file="+ca,
		"--cluster-signing-cert-file="+ca, "--cluster-signing-key-file="+i.files.secret(ClusterCA),
		"--service-account-private-key-file="+i.files.secret(serviceAccountKey), "--use-service-account-credentials",
	), nil
}

func (i *instance) prepareScheduler(ctx context.Context) ([]string, error) {
	extender, err := i.startExtenderProxy(ctx)
	if err != nil {
		return nil, fmt.Errorf("start the extender proxy: %w", err)
	}
	args, kubeconfig, err := i.prepareAPIClient(ctx, "kube-scheduler")
	if err != nil {
		return nil, err
	}
	config := fmt.Appendf(nil, schedulerFormat, kubeconfig, clientQPS, clientBurst, extender)
	return append(args, "--config="+i.files.write("scheduler.yaml", config)), nil
}

// prepareAPIClient waits for the API server. It returns the part of the command line that kube-controller-manager and
// kube-scheduler have in common, and the path of the program's kubeconfig.
func (i *instance) prepareAPIClient(ctx context.Context, program string) (args []string, kubeconfig string, err error) {
	if err := i.waitForURL(ctx, ClusterCA, i.Cluster.APIServer()+"/readyz"); err != nil {
		return nil, "", err
	}
	f := i.files
	cert := f.certificate(program, ClusterCA, pki.Identity{User: "system:" + program, Hosts: []string{i.address}})
	kubeconfig = f.derive("kubeconfig", ClusterCA, func(ca *pki.CA) ([]byte, error) {
		return ca.KubeconfigForFile(i.Cluster.APIServer(), cert), nil
	})
	return []string{
		program, "--tls-cert-file=" + cert, "--tls-private-key-file=" + cert,
		"--client-ca-file=" + f.caCertificate(ClusterCA), "--authentication-skip-lookup",
		"--authentication-kubeconfig=" + kubeconfig, "--authorization-kubeconfig=" + kubeconfig,
		// The program exits if it cannot renew its lease. The default of 10 seconds is too short for a busy machine.
		"--leader-elect-lease-duration=40s", "--leader-elect-renew-deadline=30s", "--leader-elect-retry-period=3s",
	}, kubeconfig, nil
}
