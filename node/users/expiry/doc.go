// Package expiry finds the API tokens and join tokens that are in use, and expire soon or have just expired.
//
// It stores nothing. The audit log shows the use of an API token, and the members show that of a join token. Reads are
// not audited and temporary members are deleted, so tokens for those purposes count as used until they have a successor.
package expiry
