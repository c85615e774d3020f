package imagepin

import (
	"encoding/json"
	"slices"

	"muster/offers/mesos"
)

// Label is the task label that holds the result of Pins.Encode.
const Label = "muster.image_digests"

// Pin is the result of resolving an image tag.
type Pin struct {
	Name       string `json:"name"`                 // as written in the definition
	Digest     string `json:"digest,omitempty"`     // of the index if there is one, and otherwise of the manifest
	Repository string `json:"repository,omitempty"` // where it was resolved, with the host; empty for a pushed image
	Reason     string `json:"reason,omitempty"`     // why the lookup failed; Digest is then an earlier one, or empty
}

// IsPushed reports whether the digest is that of an image that was pushed to the cluster.
func (p Pin) IsPushed() bool { return p.Digest != "" && p.Repository == "" }

// Pins has at most one Pin for each name. It is never modified.
type Pins []Pin

// Find returns the pin of a name, or the zero Pin.
func (all Pins) Find(name string) Pin {
	if i := slices.IndexFunc(all, func(p Pin) bool { return p.Name == name }); i >= 0 {
		return all[i]
	}
	return Pin{}
}

// Resolved returns the pins that have a digest, without their reasons.
func (all Pins) Resolved() (out Pins) {
	for _, p := range all {
		if p.Reason = ""; p.Digest != "" {
			out = append(out, p)
		}
	}
	return out
}

// Encode returns the value of Label, or "" if no pin has a digest.
func (all Pins) Encode() string {
	if all = all.Resolved(); len(all) == 0 {
		return ""
	}
	text, _ := json.Marshal(all) // cannot fail for strings
	return string(text)
}

// FromLabels returns the pins of a task. An invalid label was not written by the scheduler, and pins nothing.
func FromLabels(labels *mesos.Labels) (all Pins) {
	for _, l := range labels.GetLabels() {
		if l.GetKey() == Label && json.Unmarshal([]byte(l.GetValue()), &all) == nil {
			return all
		}
	}
	return nil
}
