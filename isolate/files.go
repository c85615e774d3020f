package isolate

// Files is the content of a volume that exists only in memory, such as a secret. A driver never writes it to disk.
type Files struct {
	List       []File // one file without a path, or the files of a directory tree
	UID, GID   *int   // owner in the container; nil means the container's user and group
	Executable bool   // allow executing the files; they are then on a tmpfs, which may be swapped, instead of a ramfs
}

// File is a file or directory of a Files volume.
type File struct {
	Path string // relative to the volume's root
	Dir  bool
	Mode uint32 // permission bits
	Data []byte
}

// IsDir reports whether the volume is a directory.
func (f *Files) IsDir() bool { return len(f.List) != 1 || f.List[0].Path != "" }
