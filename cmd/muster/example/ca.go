package example

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// saveForCluster writes an example to a directory, with the cluster's CA certificate if the example needs it.
func saveForCluster(c *cobra.Command, nodes *client.Client, v variant, dir string) error {
	if v.caFile == "" {
		return v.save(dir)
	}
	ca, err := cli.DownloadCAs(c.Context(), nodes)
	if cli.HasStatus(err, http.StatusNotFound) {
		output.Notef(c, "muster: warning: the node has its own certificate (tls_cert): export the example, add the "+
			"certificate's CA as %s, and set MUSTER_API in the job's env to a name that it covers", v.caFile)
		return v.save(dir)
	}
	if err != nil {
		return fmt.Errorf("download the CA certificate: %w", err)
	}
	if err := v.save(dir); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, filepath.FromSlash(v.caFile)), ca, 0o644)
}
