package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/frameworks/kubernetes/spec"
)

func kubeconfigCommand() *cobra.Command {
	var server, file string
	var ttl time.Duration
	c := clusterCommand("kubeconfig", "Print an administrator's kubeconfig for a Kubernetes cluster",
		func(c *cobra.Command, t target) error {
			if ttl < time.Second {
				return fmt.Errorf("--ttl: got %v, expected at least 1s", ttl)
			}
			request := spec.KubeconfigRequest{Server: server}
			if c.Flags().Changed("ttl") { // the cluster may shorten the default
				request.TTLSeconds = ttl.Seconds()
			}
			config, err := t.requestKubeconfig(c, request)
			if err != nil {
				return err
			}
			if file != "" {
				if err := createPrivateFile(file, config.YAML); err != nil {
					return fmt.Errorf("--file: %w", err)
				}
				return nil
			}
			return output.Show(c, config, func(out *output.Printer) { _, out.Err = io.WriteString(out.W, config.YAML) })
		})
	c.Long = "By default, the kubeconfig works on every muster node and in every task. For other machines, publish " +
		"the API server with `muster kubernetes upgrade --publish PORT`, and pass a node's address to --server.\n\n" +
		"The kubeconfig contains a certificate that cannot be revoked."
	c.Example = "  muster kubernetes kubeconfig --file ~/.kube/config\n" +
		"  muster kubernetes kubeconfig prod --server https://node1.example.org:6443 --ttl 8h"
	f := c.Flags()
	f.StringVar(&server, "server", "", "URL at which the API server is reached (default: its virtual IP)")
	f.StringVar(&file, "file", "", "write to this new file, which only you can read")
	f.DurationVar(&ttl, "ttl", 365*24*time.Hour, "lifetime of the certificate")
	return c
}

func (t target) requestKubeconfig(c *cobra.Command, r spec.KubeconfigRequest) (config spec.Kubeconfig, err error) {
	err = t.nodes.SendJSON(c.Context(), http.MethodPost, t.path()+"/kubeconfig", r, &config)
	return config, err
}

// createPrivateFile fails if the file exists, because it may hold the credentials of other clusters.
func createPrivateFile(name, content string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, f.Close())
}
