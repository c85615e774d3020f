package deffile

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/offers/registry/gate"
)

// Check rejects definitions that the cluster would accept, but not run as intended: those with an ambiguous schedule,
// and those with a field of this release while the upgrade is not finished. A leader of the previous release would drop
// that field. Each definition is an app, a pod, a group or a job.
func Check(ctx context.Context, nodes *client.Client, definitions ...any) error {
	if err := checkSchedules(definitions); err != nil {
		return err
	}
	forms := func() []any { return []any{&definition.App{}, &definition.PodForm{}, &jobs.Job{}} }
	return checkSupported(ctx, nodes, forms, definitions)
}

// checkSupported decodes each definition into each of the empty values that forms returns.
func checkSupported(ctx context.Context, nodes *client.Client, forms func() []any, definitions []any) error {
	for _, definition := range definitions {
		text, err := json.Marshal(definition)
		if err != nil {
			return err
		}
		if rejection := checkFields(text, forms); rejection != nil {
			return unlessFinished(ctx, nodes, rejection)
		}
	}
	return nil
}

// checkFields applies gate.Check to a definition, and to the members of a group.
func checkFields(text []byte, forms func() []any) error {
	var group struct{ Apps, Pods, Groups []json.RawMessage }
	for _, form := range append(forms(), &group) {
		// Values that do not fit this form are skipped. The leader rejects those that fit no form.
		_ = json.Unmarshal(text, form)
		if err := gate.Check(form); err != nil {
			return err
		}
	}
	for _, member := range slices.Concat(group.Apps, group.Pods, group.Groups) {
		if err := checkFields(member, forms); err != nil {
			return err
		}
	}
	return nil
}

// unlessFinished returns rejection, or nil if the cluster may store the fields of this release.
func unlessFinished(ctx context.Context, nodes *client.Client, rejection error) error {
	var info struct {
		Format gate.Format `json:"muster_format"`
	}
	if err := nodes.GetJSON(ctx, "/v2/info", &info); err != nil {
		return fmt.Errorf("check whether the upgrade is finished: %w", err)
	}
	if info.Format < gate.Current {
		return rejection
	}
	return nil
}
