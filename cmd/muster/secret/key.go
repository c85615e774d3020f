package secret

import (
	"errors"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/secretclient"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

func keyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "key", Short: "Back up, restore or replace the key that encrypts secrets and configs",
		Long: `Snapshots contain secrets and configs only in encrypted form. To restore them after all voters are lost,
you also need the cluster's key. Export it once, and store it apart from the snapshots.`,
		Example: `  muster secret key export secrets.key
  muster secret key import secrets.key`,
	}

	export := cli.Command("export FILE", "Write the key to a new file", cli.ExactlyOneArg("FILE"), exportKey)
	export.Long = `Only you can read the file, and an existing file is never overwritten. Store it outside the cluster,
apart from the snapshots.`
	export.Example = `  muster secret key export secrets.key`

	unlock := cli.Command("import FILE", "Unlock the secrets after a snapshot was restored", cli.ExactlyOneArg("FILE"),
		importKey)
	unlock.Long = `FILE is the key that "muster secret key export" wrote. Without it, new tasks cannot get their
secrets and configs.`
	unlock.Example = `  muster secret key import secrets.key`

	c.AddCommand(export, unlock, rotateCommand())
	return c
}

func exportKey(c *cobra.Command, nodes *client.Client, args []string) error {
	var k catalog.Key
	if err := nodes.SendJSON(c.Context(), http.MethodPost, catalog.KeyPath+"/export", struct{}{}, &k); err != nil {
		return err
	}
	// Never overwrite a file, because it may hold the key of earlier snapshots.
	f, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(k.Key + "\n")
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(args[0]))
	}
	return output.Result(c, map[string]string{"file": args[0]},
		"Wrote the key to %s. Store it outside the cluster, apart from the snapshots.", args[0])
}

func importKey(c *cobra.Command, nodes *client.Client, args []string) error {
	text, err := secretclient.ReadFile(args[0], catalog.Secret)
	if err == nil {
		k := catalog.Key{Key: string(text)}
		err = nodes.SendJSON(c.Context(), http.MethodPost, catalog.KeyPath+"/import", k, &struct{}{})
	}
	if err != nil {
		return err
	}
	return output.Result(c, struct{}{}, "Secrets and configs are unlocked.")
}

func rotateCommand() *cobra.Command {
	var r catalog.RotateRequest
	c := cli.Command("rotate", "Replace the key", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		if r.Force {
			if err := cli.ApproveEffects(c, "replace the key; if the old one is lost, so are all secrets and configs"); err != nil {
				return err
			}
		}

		if err := nodes.SendJSON(c.Context(), http.MethodPost, catalog.KeyPath+"/rotate", r, &struct{}{}); err != nil {
			return err
		}
		return output.Result(c, struct{}{},
			"The key was replaced. Export the new key for future snapshots, and keep the old one for earlier snapshots.")
	})
	c.Long = `Afterwards, save the new key with "muster secret key export". Keep the old one for the earlier
snapshots.`
	c.Example = `  muster secret key rotate`
	c.Flags().BoolVar(&r.Force, "force", false, "replace a key that is lost; all secrets and configs must then be set again")
	return cli.MarkDestructiveWith(c, "force")
}
