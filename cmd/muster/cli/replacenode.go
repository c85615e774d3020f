package cli

import "context"

// NodeReplacer returns a function that makes a command leave the node that it uses now, if another one responds. It is
// for a stream that has fallen silent, which the connection cannot notice.
func NodeReplacer(ctx context.Context) (replace func()) {
	conn := connectionOf(ctx)
	if conn == nil {
		return func() {}
	}
	node := conn.cluster.Current()
	return func() { _, _ = conn.cluster.Replace(ctx, node) } // after an error, the next request fails too
}
