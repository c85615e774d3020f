// Package trash is the only code that deletes or replaces the data of volumes. Put renames the data into a bin, which
// is a directory on the same disk that tasks cannot see. The data is erased after a day, or when the disk needs the
// space. See DESIGN.md.
package trash
