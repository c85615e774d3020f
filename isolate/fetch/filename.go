package fetch

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// nameByPath returns the URIs of a service or job. An HTTP URL with a query gets the last element of its path as its
// output_file, because the query may be a signature. It keeps Mesos's name if the query tells it from another file.
func nameByPath(uris []*mesos.CommandInfo_URI) []*mesos.CommandInfo_URI {
	names := make([]string, len(uris))
	sources := map[string]int{} // the number of URIs by file name
	for n, uri := range uris {
		names[n] = pathName(uri)
		sources[names[n]]++
	}

	named := slices.Clone(uris)
	for n, uri := range uris {
		if uri.OutputFile != nil || names[n] == "" || sources[names[n]] > 1 || !hasIrrelevantQuery(uri, names[n]) {
			continue
		}
		named[n] = proto.CloneOf(uri)
		named[n].OutputFile = &names[n]
	}
	return named
}

// pathName returns a URI's output_file, or else the last element of its path. It returns "" if there is neither.
func pathName(uri *mesos.CommandInfo_URI) string {
	if uri.OutputFile != nil {
		return uri.GetOutputFile()
	}
	text, _, err := cutChecksum(uri.GetValue())
	if err != nil {
		return "" // parse reports the error
	}
	text, _, _ = strings.Cut(text, "?")
	name, _ := basename(text) // likewise
	return name
}

// hasIrrelevantQuery reports whether a URI is an HTTP URL with a query that says nothing about the file's type. In
// download.php?file=app.tgz, only the query shows that the file is an archive.
func hasIrrelevantQuery(uri *mesos.CommandInfo_URI, name string) bool {
	text, _, _ := cutChecksum(uri.GetValue()) // pathName has accepted it
	if !isHTTP(text) || !strings.Contains(text, "?") {
		return false
	}
	return archiveKind(item{uri: uri, name: name}) != "" || archiveKind(item{uri: uri, name: text}) == ""
}

func isHTTP(text string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(strings.TrimSpace(text)), "://")
	return scheme == "http" || scheme == "https"
}
