package profiles

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/fleet/reachapi"
)

// editProfile shows the nodes that a patch affects, and then applies it. A nil patch removes the profile.
func editProfile(c *cobra.Command, nodes *client.Client, name string, patch *profile.Patch) error {
	var stored []profile.Profile
	err := nodes.GetJSON(c.Context(), profile.ProfilesPath, &stored)
	if err != nil {
		return err
	}
	query, err := policyQuery(c)
	if err != nil {
		return err
	}
	var old profile.Profile
	if at := slices.IndexFunc(stored, func(p profile.Profile) bool { return p.Name == name }); at >= 0 {
		old = stored[at]
	}
	var body any
	var next *profile.Profile
	method := http.MethodDelete
	if patch != nil {
		method, body, next = http.MethodPatch, patch, patched(old, *patch)
	}
	var plan struct {
		profile.Selection
		reachapi.Report
	}
	if err := nodes.SendJSON(c.Context(), method, profilePath(name)+"?dryRun=true", body, &plan.Selection); err != nil {
		return err
	}
	proposal := reachapi.Proposal{Profiles: map[string]*profile.Profile{name: next}}
	if plan.Reach, err = preview.Fetch(c, nodes, proposal); err != nil {
		preview.WarnUnknown(c, err)
	}
	edit := newProfileEdit(stored, name, next)
	if patch != nil {
		if err := warnAboutOverrides(c, nodes, edit, name, patch.Values); err != nil {
			return err
		}
	}
	if cli.IsDryRun(c) {
		return output.Show(c, plan, func(out *output.Printer) {
			out.Line("%s", summarizeSelection(plan.Selection))
			preview.Print(out, plan.Reach)
		})
	}
	preview.Note(c, plan.Reach)
	if old.Name != "" && next != nil {
		if err := preview.ConfirmSelector(c, old, *next, plan.Reach); err != nil {
			return err
		}
	}
	mayDisconnect, err := checkOwnConnection(c, nodes, edit)
	if err != nil {
		return err
	}
	selection, err := sendChange(c, nodes, method, profilePath(name)+query, body)
	if err != nil {
		return err
	}
	summary := summarizeSelection(selection)
	if !cli.Waits(c) || mayDisconnect {
		return output.Result(c, selection, "%s", summary)
	}
	output.Notef(c, "%s", summary)
	return Subject().Follow(c, nodes)
}

// checkNameIsFree fails if a patch would change an existing profile. Repeating the command that created it is allowed.
func checkNameIsFree(c *cobra.Command, nodes *client.Client, name string, patch profile.Patch) error {
	var stored []profile.Profile
	if err := nodes.GetJSON(c.Context(), profile.ProfilesPath, &stored); err != nil {
		return err
	}
	if slices.ContainsFunc(stored, func(old profile.Profile) bool {
		next := patched(old, patch)
		return old.Name == name && (!reflect.DeepEqual(old.Selector, next.Selector) || !maps.Equal(old.Values, next.Values))
	}) {
		return fmt.Errorf("--create-only: the profile %s already exists with other nodes or values: if `muster compose up` "+
			"printed this command, run `up` again to get one that keeps the existing permissions", name)
	}
	return nil
}

func patched(old profile.Profile, patch profile.Patch) *profile.Profile {
	next := &profile.Profile{Name: old.Name, Selector: old.Selector, Values: map[string]string{}}
	if patch.Selector != nil {
		next.Selector = *patch.Selector
	}
	maps.Copy(next.Values, old.Values)
	for _, key := range patch.Unset {
		delete(next.Values, key)
	}
	maps.Copy(next.Values, patch.Values)
	return next
}

func summarizeSelection(s profile.Selection) string {
	if len(s.Nodes) == 0 {
		return "No node matches the selector now. See `muster node list`."
	}
	return "Selected " + output.Count(len(s.Nodes), "node") + ": " + output.JoinTruncated(s.Nodes, ", ")
}
