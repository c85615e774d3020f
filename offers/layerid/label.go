package layerid

import "muster/offers/mesos"

// Label holds the UUID of a task's writable layer. A task without it gets a temporary layer.
const Label = "MUSTER_WRITABLE_LAYER"

// FromLabels returns the value of Label, or "".
func FromLabels(labels *mesos.Labels) string {
	for _, l := range labels.GetLabels() {
		if l.GetKey() == Label {
			return l.GetValue()
		}
	}
	return ""
}
