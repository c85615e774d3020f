package compose

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/secretclient"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
)

// recordConfig is the stored form of a project's storage.Record.
type recordConfig struct {
	name string
	text []byte // as last read or written; nil if the config does not exist

	// unavailable is set if the configs are locked, or if the ACLs deny access to this one. The volumes are then found
	// through the definitions and the nodes.
	unavailable error
	hidden      bool // it is unavailable, but exists
}

func recordName(project string) string { return projects.Group(project) + translate.RecordSuffix }

func fetchRecord(ctx context.Context, nodes *client.Client, name string) (*recordConfig, error) {
	var status catalog.Status
	switch err := nodes.GetJSON(ctx, catalog.Config.Path()+name, &status); {
	case cli.HasStatus(err, http.StatusNotFound), cli.HasStatus(err, http.StatusForbidden), cli.HasStatus(err, http.StatusLocked):
		return missingRecord(ctx, nodes, name, err)
	case err != nil:
		return nil, fmt.Errorf("read the list of the project's volumes from config %s: %w\nIf it is lost, "+
			"run `muster config rm %[1]s` to have the next command search the nodes for the volumes", name, err)
	case status.Files.IsDir():
		return nil, fmt.Errorf("config %s is not a list of volumes: rename it", name)
	}
	return &recordConfig{name: name, text: status.Files[0].Data}, nil
}

// missingRecord describes a record whose request has failed with the given cause.
func missingRecord(ctx context.Context, nodes *client.Client, name string, cause error) (*recordConfig, error) {
	var list catalog.List
	if err := nodes.GetJSON(ctx, catalog.Config.Path(), &list); err != nil {
		return nil, fmt.Errorf("read the list of the project's volumes: %w", err)
	}
	c := &recordConfig{name: name}
	switch {
	case !cli.HasStatus(cause, http.StatusNotFound):
		c.unavailable = cause
		c.hidden = slices.ContainsFunc(list.Items, func(item catalog.Status) bool { return item.Name == name })
	case list.Locked:
		c.unavailable = errors.New("secrets and configs are locked: run `muster secret key import FILE`")
	}
	return c, nil
}

// checkUpdate fails if an update needs a record that is unavailable.
func (c *recordConfig) checkUpdate(s *storage.State, created []*storage.Volume) error {
	if c.unavailable != nil && len(s.Moves) > 0 {
		return fmt.Errorf("cannot %s without config %s: %w", describeMove("move", s.Moves[0]), c.name, c.unavailable)
	}
	unlisted := slices.IndexFunc(s.Disks, func(d storage.Disk) bool { return d.Err != nil })
	for _, v := range created {
		if mounted := v.Scope != ""; mounted && c.hidden && unlisted >= 0 {
			return fmt.Errorf("cannot check whether %s has the %s without config %s: %w",
				s.Disks[unlisted].Node, v.Source(), c.name, c.unavailable)
		}
	}
	return nil
}

// checkDeletion fails if only a record that is unavailable could tell which volumes are external.
func (c *recordConfig) checkDeletion(d storage.Deletion) error {
	if c.hidden && (d.NoFile || d.All) {
		return fmt.Errorf("cannot tell which volumes are external without config %s: %w\n"+
			"Run `muster compose down --volumes` with the project's file", c.name, c.unavailable)
	}
	return nil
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
	if c.unavailable != nil {
		return c.checkUpdate(&storage.State{Record: r}, nil)
	}
	latest, err := fetchRecord(ctx, nodes, c.name)
	if err != nil {
		return err
	}
	if !bytes.Equal(latest.text, c.text) {
		return fmt.Errorf("another command has changed the project's volumes (config %s): try again", c.name)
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
		_, err = secretclient.Set(ctx, nodes, catalog.Config, c.name, catalog.SetRequest{Files: catalog.Value(text)}, false)
	}
	if err != nil {
		return fmt.Errorf("store the list of the project's volumes in config %s: %w", c.name, err)
	}
	c.text = text
	return nil
}
