package storage

import "slices"

// FileName is the only entry in the volume of a bind mount whose source is a single file.
const FileName = "file"

// Import describes a volume whose first content comes from the client's machine.
type Import struct {
	// Pending means that the data may not have arrived. No container may start until the node lists the volume.
	Pending bool   `json:"pending,omitempty"`
	File    bool   `json:"file,omitempty"`  // containers mount FileName
	Index   []byte `json:"index,omitempty"` // the encoded localdata.Index of a bind mount, as last copied

	// Checkout is the localdata.Checkout in which Index was last updated.
	Checkout string `json:"checkout,omitempty"`

	// NewMounts lists the paths in the volume that have local files, and that the update mounts for the first time.
	NewMounts []string `json:"-"`
}

// AwaitsImport reports whether the volume's data has yet to be copied.
func (v *Volume) AwaitsImport() bool { return v.Import != nil && v.Import.Pending }

// reconcileImport determines the outcome of an interrupted import.
func (s *State) reconcileImport(v *Volume) {
	switch {
	case !v.AwaitsImport() || v.Node == "":
	case slices.Contains(s.NodesWith(v.Location), v.Node): // only the response was lost
		v.Import.Pending = false
	case len(s.Copies(v)) == 0: // the next attempt may use any node
		v.Node = ""
	}
}

// HasLostImport reports whether the node of an imported volume no longer has it.
func (s *State) HasLostImport(v *Volume) bool {
	return v.Import != nil && !v.Import.Pending && len(s.Moves) == 0 && s.absent(v)
}

// IsFile reports whether the volume stands for a single file.
func (v *Volume) IsFile() bool { return v.Import != nil && v.Import.File }
