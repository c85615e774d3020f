// Package mirror copies a directory tree over a stream, in passes. Each pass sends only the blocks that have changed
// since the previous one, and ends with a verification of the copy. The source may change during a pass. After a pass
// during which it did not change, the copy equals the source.
//
// The copy itself is the only persistent state. A new connection starts by hashing what the copy already has.
//
// Source and Target use one connection for each pass, keep the index on disk, and write in place or through a Journal.
package mirror
