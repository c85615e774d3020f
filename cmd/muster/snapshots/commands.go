package snapshots

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/node/snapshot"
)

// Commands returns the subcommands.
func Commands() []*cobra.Command { return []*cobra.Command{keyCommand(), scheduleCommand()} }

func keyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "key FILE", Short: "Create a key for encrypting snapshots or backups", Args: cli.ExactlyOneArg("FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			public, err := snapshot.NewKey(args[0])
			if err != nil {
				return err
			}
			return output.Show(c, map[string]string{"file": args[0], "public": public}, func(out *output.Printer) {
				out.Line("Wrote the secret key to %s. Public key: %s", args[0], public)
				out.Line("")
				out.Line("Store the file outside the cluster: snapshots and backups cannot be decrypted without it.")
			})
		},
	}
	c.Long = `Writes a secret key to FILE, and prints its public key. Store the file outside the cluster:
snapshots and backups cannot be decrypted without it.`
	c.Example = `  muster cluster snapshot key snapshot.key`
	output.AddFlag(c)
	return c
}

func scheduleCommand() *cobra.Command {
	var s apitypes.SnapshotSchedule
	every, off := 6*time.Hour, false
	run := func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
		var status apitypes.SnapshotStatus
		switch {
		case len(args) == 0 && slices.ContainsFunc([]string{"secret", "key", "every", "keep"}, c.Flags().Changed):
			return errors.New("a schedule needs its place: add s3://BUCKET/PREFIX")
		case off && len(args) > 0:
			return errors.New("--off takes no place")
		case off:
			err = nodes.SendJSON(c.Context(), http.MethodDelete, apitypes.SnapshotSchedulePath, struct{}{}, &status)
		case len(args) == 0:
			err = nodes.GetJSON(c.Context(), apitypes.SnapshotSchedulePath, &status)
		case s.Secret == "" || s.Key == "":
			return errors.New("a schedule needs --secret and --key: create the key with `muster cluster snapshot key FILE`")
		default:
			var key snapshot.Key
			if key, err = snapshot.ReadKey(s.Key); err == nil {
				s.To, s.Key, s.IntervalSeconds = args[0], key.Public(), int(every.Seconds())
				err = nodes.SendJSON(c.Context(), http.MethodPut, apitypes.SnapshotSchedulePath, s, &status)
			}
		}
		if err != nil {
			return err
		}
		return output.Show(c, status, func(out *output.Printer) { printStatus(out, status) })
	}
	c := cli.Command("schedule [s3://BUCKET/PREFIX]", "Show or set the schedule of snapshots to S3", cobra.MaximumNArgs(1), run)
	c.Long = `Makes the leader save an encrypted snapshot now, and then at an interval. The cluster gets only the public key.`
	c.Example = `  muster cluster snapshot schedule s3://backups/cluster --secret s3 --key cluster.key`
	c.Flags().StringVar(&s.Secret, "secret", "", "secret with the S3 credentials")
	c.Flags().StringVar(&s.Key, "key", "", "encryption key: a public key, or a key file")
	c.Flags().Var((*setting.DurationFlag)(&every), "every", "time between snapshots")
	c.Flags().IntVar(&s.Keep, "keep", 28, "number of snapshots to keep")
	c.Flags().BoolVar(&off, "off", false, "remove the schedule, and keep its snapshots")
	return c
}

func printStatus(out *output.Printer, s apitypes.SnapshotStatus) {
	if s.To == "" {
		out.Line("No snapshots to S3 are scheduled.")
		return
	}
	out.Line("A snapshot is saved to %s every %s, with the secret %s. The newest %d are kept.",
		s.To, output.Duration(s.Interval()), s.Secret, s.Keep)
	if !s.Saved.IsZero() {
		out.Line("Latest: %s, %s ago", s.Location, output.Since(s.Saved))
	}
	if s.Error != "" {
		out.Line("FAILED: %s", s.Error)
	}
	if s.Warning != "" {
		out.Line("Warning: %s", s.Warning)
	}
	out.Line("A restore needs the key file, the S3 credentials, and the key from:  muster secret key export FILE")
}
