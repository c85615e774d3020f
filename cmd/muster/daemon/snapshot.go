package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/consensus"
	"muster/isolate/lib/durable"
	"muster/node/client"
	"muster/node/membership/offsite"
	"muster/node/membership/recovery"
	"muster/node/snapshot"
	"muster/offers/registry"
)

func snapshotCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "snapshot", Short: "Save and restore snapshots of the replicated state",
		Example: `  muster cluster snapshot key snapshot.key
  muster cluster snapshot save backup.snap --key snapshot.key
  muster cluster snapshot restore backup.snap --key snapshot.key --confirm CLUSTER`,
		Long: `A snapshot restores the cluster after all machines are lost. It contains the replicated
state, the cluster's keys and the addresses of its members.

Secrets and configs also need their own key: save it with "muster secret key export".
Store snapshots and both keys outside the cluster.`,
	}
	c.AddCommand(snapshotSaveCommand(), snapshotRestoreCommand())
	return c
}

func snapshotSaveCommand() *cobra.Command {
	c := cli.Command("save FILE", "Save the replicated state: members, agents, frameworks, quotas, weights, maintenance", cli.ExactlyOneArg("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		key, sealed, err := sealingKey(c)
		if err != nil {
			return err
		}
		if err := checkNotKeyFile(c, args[0]); err != nil {
			return err
		}
		var saved struct {
			Registry []byte
			Secrets  bool
		}
		if err := nodes.GetJSON(c.Context(), "/muster/v1/registry", &saved); err != nil {
			return err
		}
		body := saved.Registry
		if sealed {
			if body, err = key.Encrypt(body); err != nil {
				return err
			}
		}
		if err := writeSnapshot(args[0], body); err != nil {
			return err
		}
		if output.SharesFile(c.OutOrStdout(), args[0]) { // the summary would corrupt the snapshot
			c.SetOut(c.ErrOrStderr())
		}
		return output.Show(c, map[string]any{"file": args[0], "bytes": len(body), "sealed": sealed}, func(out *output.Printer) {
			switch {
			case key.IsPassphrase():
				out.Line("Saved %d bytes to %s, encrypted with the passphrase.", len(body), args[0])
			case sealed:
				out.Line("Saved %d bytes to %s, encrypted. Restoring it requires the secret key.", len(body), args[0])
			default:
				out.Line("Saved %d bytes to %s, unencrypted. It contains the key that admits members: keep it secret.", len(body), args[0])
			}
			if saved.Secrets {
				out.Line("Its secrets, configs and stored passwords can be restored only with their key. Export that once: muster secret key export FILE")
			}
		})
	})
	c.Long = `Saves the replicated state, the cluster's keys and the addresses of its members to FILE.

--key encrypts the snapshot. It takes a public key from "muster cluster snapshot key" or age-keygen, or a
file that contains a key or has a passphrase as its only line. Without a key, the command prompts
for a passphrase in a terminal, and otherwise fails.

--unencrypted saves the snapshot without a key. Anyone who reads that file can take over the cluster.`
	c.Example = `  muster cluster snapshot save backup.snap --key snapshot.key`
	addKeyFlag(c, "encryption key: a public key, or a file that contains a key or a passphrase")
	c.Flags().Bool("unencrypted", false, "save the snapshot, with the cluster's keys, in plain text")
	return c
}

// writeSnapshot replaces a regular file atomically, and writes directly to a device or pipe.
func writeSnapshot(file string, body []byte) error {
	if !output.IsSpecialFile(file) {
		return durable.WriteFile(file, body, 0o600)
	}
	return output.WriteSpecialFile(file, func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	})
}

const keyVariable = "MUSTER_SNAPSHOT_KEY"

func addKeyFlag(c *cobra.Command, help string) {
	c.Flags().String("key", "", help+" (default $"+keyVariable+")")
	_ = c.MarkFlagFilename("key") // cannot fail: the flag is defined above
}

// givenKey returns the key from --key or the environment, and false if neither is set.
func givenKey(c *cobra.Command) (snapshot.Key, bool, error) {
	text, err := cli.FlagOrEnv(c, "key", keyVariable, "")
	if err == nil && text == "" && c.Flags().Changed("key") { // an empty --key can come from an unset shell variable
		err = errors.New("--key is empty: expecting a public key, or a file that contains a key or a passphrase")
	}
	if err != nil || text == "" {
		return snapshot.Key{}, false, err
	}
	key, err := snapshot.ReadKey(text)
	return key, true, err
}

// checkNotKeyFile prevents a snapshot from overwriting its own key file.
func checkNotKeyFile(c *cobra.Command, file string) error {
	text, err := cli.FlagOrEnv(c, "key", keyVariable, "")
	key, noFile := os.Stat(text)
	to, isNew := os.Stat(file)
	if noFile == nil && isNew == nil && os.SameFile(key, to) {
		return fmt.Errorf("refusing to overwrite the key file %s: save the snapshot to another file", file)
	}
	return err
}

var errNoSnapshotKey = errors.New("a snapshot contains the cluster's keys, so it needs a key: create one with " +
	"`muster cluster snapshot key FILE` and pass --key FILE, or pass --unencrypted")

// sealingKey returns the key to encrypt a snapshot with, and false if it is to be saved unencrypted.
func sealingKey(c *cobra.Command) (snapshot.Key, bool, error) {
	key, given, err := givenKey(c)
	if err != nil {
		return key, false, err
	}
	unencrypted, err := c.Flags().GetBool("unencrypted")
	switch {
	case err != nil:
		return key, false, err
	case given && unencrypted:
		return key, false, errors.New("--unencrypted cannot be combined with --key or $" + keyVariable)
	case given || unencrypted:
		return key, given, nil
	case !cli.IsInteractive(c):
		return key, false, errNoSnapshotKey
	}

	text, err := promptSecret("Encryption passphrase: ")
	if err != nil {
		return key, false, err
	}
	if text == "" {
		return key, false, errNoSnapshotKey
	}
	again, err := promptSecret("Repeat the passphrase: ")
	if err == nil && again != text {
		err = errors.New("the passphrases do not match: nothing was saved")
	}
	if err != nil {
		return key, false, err
	}
	key, err = snapshot.Passphrase(text)
	return key, true, err
}

// readSnapshot reads a file, or an S3 location with the credentials in the environment.
func readSnapshot(c *cobra.Command, location string) ([]byte, error) {
	if !strings.HasPrefix(location, "s3://") {
		return os.ReadFile(location)
	}
	if os.Getenv("AWS_ACCESS_KEY_ID") == "" || os.Getenv("AWS_SECRET_ACCESS_KEY") == "" {
		return nil, fmt.Errorf("%s needs credentials: export AWS_ACCESS_KEY_ID and the other lines of its secret", location)
	}
	content, from, err := offsite.Fetch(c.Context(), location, []byte(strings.Join(os.Environ(), "\n")))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", location, err)
	}
	output.Notef(c, "Using %s.", from)
	return content, nil
}

// openSnapshot reads a snapshot file, decrypting it if necessary.
func openSnapshot(c *cobra.Command, file string) (*registry.State, error) {
	raw, err := readSnapshot(c, file)
	if err != nil {
		return nil, err
	}
	key, given, err := givenKey(c)
	if err != nil {
		return nil, err
	}
	if sealed, passphrase := snapshot.IsEncrypted(raw); sealed && passphrase && !given && cli.IsInteractive(c) {
		text, err := promptSecret("Passphrase for " + file + ": ")
		if err == nil {
			key, err = snapshot.Passphrase(text)
		}
		if err != nil {
			return nil, err
		}
	}
	body, err := key.Decrypt(raw)
	if errors.Is(err, snapshot.ErrNoKey) {
		err = fmt.Errorf("%w: use --key to specify the file that contains the secret key or the passphrase", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if sealed, _ := snapshot.IsEncrypted(raw); sealed && key.IsForeign() {
		c.PrintErrln("Warning: this snapshot's passphrase is the first line of the key file, which may not be secret. " +
			"Treat the snapshot as unencrypted.")
	}
	saved, err := consensus.Load(bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return saved, nil
}

func snapshotRestoreCommand() *cobra.Command {
	var confirm string
	c := &cobra.Command{
		Use: "restore FILE", Short: "Restore a snapshot on this node while its daemon is stopped", Args: cli.ExactlyOneArg("FILE"),
		Example: `  muster cluster snapshot restore backup.snap --key snapshot.key --confirm CLUSTER`,
		Long: `Restores a snapshot and makes this node the cluster's only voter. The daemon must be stopped.
FILE may be an S3 object, or s3://BUCKET/PREFIX for the newest one, with credentials in the AWS_ variables.

On a new machine, use this after all machines were lost. The machine becomes a member, unless an
existing member reports that the cluster is still running. The cluster keeps its identity, so
members and agents that come back reconnect to it. See the "recovery" page of the manual for the
full procedure.

On an existing member, this rolls the cluster back to the snapshot. Like "muster cluster recover", it starts
a new epoch. All changes made after the snapshot are lost, but members that were removed since then
stay removed.`,
		RunE: func(c *cobra.Command, args []string) error {
			cfg, unlock, err := lockStoppedNode(c)
			if err != nil {
				return err
			}
			defer unlock()
			saved, err := openSnapshot(c, args[0])
			if err != nil {
				return err
			}
			if name := saved.Cluster().GetName(); confirm != name {
				return fmt.Errorf("%s is a snapshot of cluster %q with %s; "+
					"to restore it and discard all later changes, add --confirm %s",
					args[0], name, output.Count(len(saved.Agents()), "agent"), name)
			}
			restored, err := recovery.Restore(c.Context(), cfg, saved)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			return output.Show(c, restored, func(out *output.Printer) { printRestored(out, c, restored) })
		},
	}
	c.Flags().StringVar(&confirm, "confirm", "", "cluster name, to confirm that all changes made after the snapshot are discarded")
	addKeyFlag(c, "decryption key: a file that contains the secret key, or the passphrase on its first line")
	settings.AddFlags(c, "dir", "name")
	output.AddFlag(c)
	return c
}

func printRestored(out *output.Printer, c *cobra.Command, restored recovery.RestoreResult) {
	if len(restored.Unresponsive) > 0 {
		out.Line("Unreachable from this machine and assumed lost: %s.", orNone(restored.Unresponsive))
		out.Line("If they are running and only this machine is cut off, do NOT start its daemon: when they reconnect, all changes made after the snapshot will be lost.")
		out.Line("")
	}
	if restored.New != "" {
		out.Line("This machine is now a member of the cluster, as %s. It will look for remaining members at their last known addresses.", restored.New)
		out.Line("To add voters once it is running:  muster token create --role any --uses 2")
	} else {
		out.Line("Members that were removed after the snapshot and stay removed: %s.", orNone(restored.Excluded))
	}
	if restored.Secrets {
		out.Line("Unless a former voter is running, unlock the secrets and configs:  muster secret key import FILE")
	}
	if restored.SecuredAgain {
		out.Line("The snapshot is from before the cluster was secured. It stays secured, and all join tokens are revoked.")
		out.Line("If the snapshot has no admin, run as root:  muster user add NAME --role admin")
	} else if !restored.Secured {
		out.Line("The restored cluster is not secured. See:  muster cluster secure --dry-run")
	}
	if !restored.Tokens && !restored.SecuredAgain {
		out.Line("This node has no Raft log, so tokens revoked or used up after the snapshot may be valid again. Check: muster token list")
	}
	printEpoch(out, c, restored.Epoch)
}
