package fetch

import (
	"fmt"
	"slices"

	"muster/offers/mesos"
)

// Precheck returns an error if a URI of a service or job cannot be fetched by any node, regardless of the node's
// settings. It contacts no server.
func Precheck(uri *mesos.CommandInfo_URI) error {
	it, err := parse(nameByPath([]*mesos.CommandInfo_URI{uri})[0], "/")
	if err == nil && it.remote != nil && !plausibleScheme(it.remote.Scheme) {
		err = unsupportedScheme(it.remote.Scheme)
	}
	if err != nil {
		return fmt.Errorf("fetch %q: %w", it.redacted, err)
	}
	return nil
}

// hadoopSchemes are the schemes of common Hadoop file systems, other than those that the fetcher handles itself.
var hadoopSchemes = []string{
	"abfs", "abfss", "adl", "alluxio", "cosn", "gs", "har", "hftp", "hsftp", "maprfs", "o3fs", "obs", "ofs", "oss",
	"sftp", "swift", "viewfs", "wasb", "wasbs",
}

// plausibleScheme reports whether any agent in the cluster might be able to fetch a URI with this scheme. It accepts
// the schemes of common Hadoop file systems, because other nodes may have a hadoop client. Any other unknown scheme is
// probably a typo.
func plausibleScheme(scheme string) bool {
	if slices.Contains(schemes, scheme) || slices.Contains(hadoopSchemes, scheme) {
		return true
	}
	_, err := hadoop()
	return err == nil
}
