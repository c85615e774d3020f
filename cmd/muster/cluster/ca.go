package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config/setting"
)

const authorityPath = "/muster/v1/authority"

func caCommand() *cobra.Command {
	c := &cobra.Command{Use: "ca", Short: "Manage the cluster's certificate authority (CA)"}
	c.AddCommand(caShowCommand(), caFingerprintCommand(), caRotateCommand(), caRetireCommand(), caExportCommand())
	c.AddCommand(caDomainCommand())
	return c
}

func caShowCommand() *cobra.Command {
	c := cli.Command("show", "Show the cluster CA and the progress of a rotation", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		return cli.Show(c, nodes, authorityPath, printAuthority)
	})
	c.Long = `The CA signs the certificates of the cluster's members. To replace its key, see
"muster cluster ca rotate".`
	c.Example = `  muster cluster ca show`
	return c
}

func caExportCommand() *cobra.Command {
	var ingress bool
	c := cli.Command("export", "Print the CA certificate that clients need to verify the HTTP APIs", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		download := cli.DownloadCAs
		if ingress {
			download = downloadIngressCAs
		}
		pem, err := download(c.Context(), nodes)
		if err != nil {
			return err
		}
		_, err = c.OutOrStdout().Write(pem)
		return err
	})
	c.Long = `Prints the certificate in PEM format. Pass the file to --ca, or to any other HTTPS client.

The hosts that the ingress serves have a separate CA, which --ingress selects. That one is limited to
the domains in "muster cluster ca domain list".`
	c.Example = `  muster cluster ca export > ca.pem       # on a node; then anywhere
  muster node list --api https://node1:5050 --ca ca.pem
  curl --cacert ca.pem https://node1:5050/state
  muster cluster ca export --ingress > ingress-ca.pem`
	c.Flags().BoolVar(&ingress, "ingress", false, "print the CA certificate for the hosts of routes instead")
	return c
}

func caFingerprintCommand() *cobra.Command {
	c := cli.Command("fingerprint", "Print the fingerprint of the CA certificate, for muster login", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) error {
			cas, err := cli.ClusterCAs(c.Context(), nodes)
			if err != nil {
				return err
			}
			text := cli.Fingerprints(cas)
			return output.Result(c, map[string]string{"fingerprint": text}, "%s", text)
		})
	c.Long = `Run it on a node, and give the result to a user. With it, "muster login" verifies the cluster
without a certificate file.`
	c.Example = `  muster cluster ca fingerprint`
	return c
}

func caRotateCommand() *cobra.Command {
	overlap := apitypes.DefaultOverlap
	c := cli.Command("rotate", "Rotate the CA key that signs member certificates", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		request := apitypes.RotateRequest{Overlap: new(overlap.Seconds())}
		return cli.Send(c, nodes, http.MethodPost, authorityPath+"/rotate", request, printAuthority)
	})
	c.Example = `  muster cluster ca rotate
  muster cluster ca rotate --overlap 0s`
	c.Long = `Starts a CA rotation, which the cluster completes automatically. It creates a new key, distributes
it to all members, issues new certificates, and retires the old key when the overlap ends. Tasks
keep running.

A member that is offline can reconnect during the overlap. After that, it must join again with a new
token, and keeps its identity. Join tokens expire with the CA that they were created under.

If a voter or a snapshot was stolen, remove the member and use --overlap 0s. The old key is then
retired as soon as all live members have new certificates.`
	c.Flags().Var((*setting.DurationFlag)(&overlap), "overlap", "how long certificates signed by the old key remain valid")
	return c
}

func caRetireCommand() *cobra.Command {
	c := cli.Command("retire", "End the overlap of a CA rotation early", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		return cli.Send(c, nodes, http.MethodPost, authorityPath+"/retire", nil, printAuthority)
	})
	c.Long = `Retires the old CA key as soon as all live members have certificates signed by the new key. Members
that are offline at that time must join again with a new token.`
	c.Example = `  muster cluster ca retire`
	return c
}

func printAuthority(out *output.Printer, v apitypes.CAView) {
	since := "since the cluster was created"
	if !v.Since.IsZero() {
		since = "since " + v.Since.Local().Format(time.DateTime)
	}
	out.Line("CA %d (%s), %s.", v.Number, v.Fingerprint, since)
	r := v.Rotation
	if r == nil {
		return
	}
	out.Line("CA %s.", describeRotation(v))
	var awaited, away []string
	for _, m := range r.Behind {
		if m.Alive {
			awaited = append(awaited, m.Name)
		} else {
			away = append(away, m.Name)
		}
	}
	if len(awaited) > 0 {
		out.Line("Waiting for: %s.", strings.Join(awaited, ", "))
	}
	if len(away) > 0 {
		out.Line("Unresponsive members: %s. If they do not reconnect before the old key expires, "+
			"they must join again with `muster token create` and `muster join`. Those that may vote need --role any.",
			strings.Join(away, ", "))
	}
}

// describeRotation describes the progress of a CA rotation, or returns "" if none is in progress.
func describeRotation(v apitypes.CAView) string {
	switch r := v.Rotation; {
	case r == nil:
		return ""
	case r.Step == apitypes.StepIntroduced:
		return fmt.Sprintf("%d (%s) is next: it is being distributed to members", r.Number, r.Fingerprint)
	default:
		return fmt.Sprintf("%d (%s) is next: it signs new certificates, and certificates of CA %d are valid until %s",
			r.Number, r.Fingerprint, v.Number, r.Ends.Local().Format(time.DateTime))
	}
}
