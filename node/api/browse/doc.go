// Package browse serves the web UI's cluster-wide queries: an overview that lists problems first, lists that are
// filtered, sorted and paginated on the server, and single tasks. Responses are small regardless of the cluster's size,
// and omit the rows that the UI already has. All endpoints are read-only.
package browse
