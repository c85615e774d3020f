package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
	"muster/consensus"
	"muster/isolate/durable"
	"muster/node/client"
	"muster/node/recovery"
	"muster/node/snapshot"
	"muster/offers/registry"
)

func snapshotCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "snapshot", Short: "Save the cluster's registry to a file, and go on from one", GroupID: "operate",
		Long: `A snapshot is enough to go on from when all machines are lost: it holds the registry, the cluster's keys,
and where its members were. Keep it, and what opens it, where no machine of the cluster is lost with them.`,
	}
	c.AddCommand(snapshotKeyCommand(), snapshotSaveCommand(), snapshotRestoreCommand())
	return c
}

func snapshotKeyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "key FILE", Short: "Make a key pair: the public key seals snapshots, FILE opens them", Args: ask.One("FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			public, err := snapshot.NewKey(args[0])
			if err != nil {
				return err
			}
			return output.Show(c, map[string]string{"file": args[0], "public": public}, func(out *output.Printer) {
				out.Line("%s opens what is sealed for %s", args[0], public)
				out.Line("")
				out.Line("Nodes need the public key alone (setting snapshot_key). Keep the file elsewhere: without it the snapshots are worth nothing.")
			})
		},
	}
	output.AddFlag(c)
	return c
}

func snapshotSaveCommand() *cobra.Command {
	c := ask.Command("save FILE", "Save the registry: members, agents, frameworks, quotas, weights, maintenance", ask.One("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		key, sealed, err := sealingKey(c)
		if err != nil {
			return err
		}
		if err := spareKey(c, args[0]); err != nil {
			return err
		}
		var saved struct{ Registry []byte }
		if err := nodes.GetJSON(c.Context(), "/muster/v1/registry", &saved); err != nil {
			return err
		}
		body := saved.Registry
		if sealed {
			if body, err = key.Seal(body); err != nil {
				return err
			}
		}
		if err := durable.WriteFile(args[0], body, 0o600); err != nil {
			return err
		}
		return output.Show(c, map[string]any{"file": args[0], "bytes": len(body), "sealed": sealed}, func(out *output.Printer) {
			switch {
			case key.IsPassphrase():
				out.Line("Saved %d bytes to %s, sealed. Its passphrase opens it.", len(body), args[0])
			case sealed:
				out.Line("Saved %d bytes to %s, sealed. The secret key opens it.", len(body), args[0])
			default:
				out.Line("Saved %d bytes to %s. The key with which members are admitted is in it: keep it as you keep secrets, or seal it with --key.", len(body), args[0])
			}
		})
	})
	c.Long = `Saves what the cluster has decided, with its keys and the addresses of its members. --key seals it: a public
key of muster snapshot key or age-keygen, or a file with a key, or with a passphrase in its first line. At a
terminal a passphrase is asked for; a script that names no key has the registry saved as it is.`
	addKeyFlag(c, "what to seal it with: a public key, or a file with a key or a passphrase")
	return c
}

const keyVariable = "MUSTER_SNAPSHOT_KEY"

func addKeyFlag(c *cobra.Command, help string) {
	c.Flags().String("key", "", help+" (default $"+keyVariable+")")
	_ = c.MarkFlagFilename("key") // the flag exists
}

// givenKey is the key that the command line or the environment names; false if neither does.
func givenKey(c *cobra.Command) (snapshot.Key, bool, error) {
	text, err := ask.FlagOrEnv(c, "key", keyVariable, "")
	if err == nil && text == "" && c.Flags().Changed("key") { // as of a variable that is not set
		err = errors.New(`--key "": want a public key, or a file with a key or a passphrase`)
	}
	if err != nil || text == "" {
		return snapshot.Key{}, false, err
	}
	key, err := snapshot.ReadKey(text)
	return key, true, err
}

// spareKey refuses to save a snapshot over the file that opens it.
func spareKey(c *cobra.Command, file string) error {
	text, err := ask.FlagOrEnv(c, "key", keyVariable, "")
	key, noFile := os.Stat(text)
	to, isNew := os.Stat(file)
	if noFile == nil && isNew == nil && os.SameFile(key, to) {
		return fmt.Errorf("%s is the key, without which no snapshot opens: name another file to save to", file)
	}
	return err
}

// sealingKey is what a snapshot is to be sealed with; false if it is to stay open.
func sealingKey(c *cobra.Command) (snapshot.Key, bool, error) {
	key, given, err := givenKey(c)
	if given || err != nil || !someoneIsThere() {
		return key, given, err
	}
	text, err := typedSecret("Passphrase to seal it with (none: whoever reads the file can join the cluster, and lead it): ")
	if err != nil || text == "" {
		return key, false, err
	}
	again, err := typedSecret("The same again: ")
	if err == nil && again != text {
		err = errors.New("those were two different passphrases: nothing is saved")
	}
	if err != nil {
		return key, false, err
	}
	key, err = snapshot.Passphrase(text)
	return key, true, err
}

// openSnapshot reads a saved registry.
func openSnapshot(c *cobra.Command, file string) (*registry.State, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	key, given, err := givenKey(c)
	if err != nil {
		return nil, err
	}
	if sealed, passphrase := snapshot.Sealed(raw); sealed && passphrase && !given && someoneIsThere() {
		text, err := typedSecret("Passphrase of " + file + ": ")
		if err == nil {
			key, err = snapshot.Passphrase(text)
		}
		if err != nil {
			return nil, err
		}
	}
	body, err := key.Open(raw)
	if errors.Is(err, snapshot.ErrNoKey) {
		err = fmt.Errorf("%w: say with --key which file has the secret key, or the passphrase", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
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
		Use: "restore FILE", Short: "Go on with a saved registry on this node, whose daemon is stopped", Args: ask.One("FILE"),
		Long: `Makes this node the only voter of the cluster, with a registry that was saved. A new machine becomes a member
of the cluster by it, if no member answers that the cluster goes on: it is for when all machines are lost. The
cluster stays who it was, and members and agents that come back find it; the handbook's page "recovery" has
the whole path.

On a member it takes the cluster back to what was saved. Like muster recover, it begins a new epoch: what was decided
since the registry was saved is lost, but who was removed since stays out.`,
		RunE: func(c *cobra.Command, args []string) error {
			cfg, unlock, err := stopped(c)
			if err != nil {
				return err
			}
			defer unlock()
			saved, err := openSnapshot(c, args[0])
			if err != nil {
				return err
			}
			if name := saved.Cluster().GetName(); confirm != name {
				return fmt.Errorf("%s holds the registry of cluster %q, with %d agents; to give up what was decided since: --confirm %s", args[0], name, len(saved.Agents()), name)
			}
			restored, err := recovery.Restore(c.Context(), cfg, saved)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			return output.Show(c, restored, func(out *output.Printer) { printRestored(out, c, restored) })
		},
	}
	c.Flags().StringVar(&confirm, "confirm", "", "name of the cluster, to say that what was decided since is given up")
	addKeyFlag(c, "what opens it: a file with the secret key, or with the passphrase in its first line")
	settings.AddFlags(c, "dir", "name")
	output.AddFlag(c)
	return c
}

func printRestored(out *output.Printer, c *cobra.Command, restored recovery.Restored) {
	if len(restored.Silent) > 0 {
		out.Line("Silent from here, and taken for lost: %s.", orNone(restored.Silent))
		out.Line("If they live and this machine is merely cut off, do NOT start its daemon: when they meet, all that was decided since the snapshot is undone.")
		out.Line("")
	}
	if restored.New != "" {
		out.Line("This machine is a member of the cluster now, as %s. Members that are left are looked for where they were.", restored.New)
		out.Line("To add others, once it runs:  muster token create")
	} else {
		out.Line("Still shut out, for they were removed since: %s.", orNone(restored.KeptOut))
	}
	if !restored.Tokens {
		out.Line("This node has no log that tells which tokens have ended since: muster token list")
	}
	printEpoch(out, c, restored.Epoch)
}
