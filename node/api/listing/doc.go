// Package listing serves long lists to clients that poll them. It filters, sorts and paginates the rows, and omits
// those that the client already has. It keeps no state per client.
package listing
