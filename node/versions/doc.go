// Package versions is the table of releases, and a cluster's place in it.
//
// A cluster has a format and an edition. The format limits the features that it may store, and so decides which releases
// can read its data. The edition selects its defaults. Installing a release changes neither: `muster upgrade finish`
// raises the format, and its flag --adopt-defaults the edition.
//
// To add a stored feature, tag its fields with gate.Current and list it in the last row. To change a default, add a
// Default to that row, and ask Cluster.Has where it takes effect.
package versions
