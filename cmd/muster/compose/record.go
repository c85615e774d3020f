package compose

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/secret"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

// recordSuffix follows a project's group in the name of the config that holds its storage.Record. The names of the
// project's own configs have no further slash.
const recordSuffix = "/compose/volumes"

// recordConfig is the stored form of a project's storage.Record.
type recordConfig struct {
	name string
	text []byte // as last read or written; nil if the config does not exist

	// forbidden means that the config does not exist, and that the ACLs do not let the user create it. The volumes are
	// then found through the definitions, as for a project of an earlier release.
	forbidden bool
}

func recordName(project string) string { return translate.Group(project) + recordSuffix }

func fetchRecord(ctx context.Context, nodes *client.Client, name string) (*recordConfig, error) {
	var status catalog.Status
	switch err := nodes.GetJSON(ctx, catalog.Config.Path()+name, &status); {
	case hasStatus(err, http.StatusNotFound):
		return &recordConfig{name: name}, nil
	case hasStatus(err, http.StatusForbidden):
		var list catalog.List
		isRecord := func(item catalog.Status) bool { return item.Name == name }
		if nodes.GetJSON(ctx, catalog.Config.Path(), &list) != nil || slices.ContainsFunc(list.Items, isRecord) {
			return nil, fmt.Errorf("read the list of the project's volumes: %w", err)
		}
		return &recordConfig{name: name, forbidden: true}, nil
	case err != nil:
		return nil, fmt.Errorf("read the list of the project's volumes from config %s: %w\nIf it is lost, "+
			"run `muster config rm %[1]s` to have the next command search the nodes for the volumes", name, err)
	case status.Files.Tree():
		return nil, fmt.Errorf("config %s is not a list of volumes: rename it", name)
	}
	return &recordConfig{name: name, text: status.Files[0].Data}, nil
}

func (c *recordConfig) decode() (storage.Record, error) {
	r, err := storage.Decode(c.text)
	if err != nil {
		return r, fmt.Errorf("config %s is not a valid list of volumes: %w", c.name, err)
	}
	return r, nil
}

// store writes a record, or deletes an empty one. It fails if another command has changed the config since it was read.
func (c *recordConfig) store(ctx context.Context, nodes *client.Client, r storage.Record) error {
	latest, err := fetchRecord(ctx, nodes, c.name)
	if err != nil {
		return err
	}
	if !bytes.Equal(latest.text, c.text) {
		return fmt.Errorf("another command has changed the project's volumes (config %s): try again", c.name)
	}
	if c.forbidden && len(r.Moves) == 0 { // a move must be recorded
		return nil
	}
	text, err := r.Encode()
	if r.Empty() {
		text = nil
	}
	switch {
	case err != nil || bytes.Equal(text, c.text):
	case text == nil:
		err = nodes.SendJSON(ctx, http.MethodDelete, catalog.Config.Path()+c.name, nil, nil)
	default:
		_, err = secret.Set(ctx, nodes, catalog.Config, c.name, catalog.SetRequest{Files: catalog.Value(text)}, false)
	}
	if err != nil {
		return fmt.Errorf("store the list of the project's volumes in config %s: %w", c.name, err)
	}
	c.text = text
	return nil
}
