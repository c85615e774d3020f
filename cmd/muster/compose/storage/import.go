package storage

// FileName is the only entry in the volume of a bind mount whose source is a single file.
const FileName = "file"

// Import describes a volume whose first content comes from the client's machine.
type Import struct {
	// Pending means that the data may not have arrived. No container may start until the node lists the volume.
	Pending bool   `json:"pending,omitempty"`
	File    bool   `json:"file,omitempty"`  // containers mount FileName
	Index   []byte `json:"index,omitempty"` // the encoded localdata.Index of a bind mount, as last copied

	// NewMounts lists the paths in the volume that have local files, and that the update mounts for the first time.
	NewMounts []string `json:"-"`
}

// AwaitsImport reports whether the volume's data has yet to be copied.
func (v *Volume) AwaitsImport() bool { return v.Import != nil && v.Import.Pending }

// IsFile reports whether the volume stands for a single file.
func (v *Volume) IsFile() bool { return v.Import != nil && v.Import.File }
