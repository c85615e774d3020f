// Package releases tests that the current binary opens the clusters that earlier releases have stored. Those are in
// node/migrate/testdata/releases, each with a listing of its content.
//
// The flag -update rewrites the listings. The tests then still compare the content with the report of the release that
// wrote it, so an intended change to a reported value also needs a row in the table of differences.
package releases
