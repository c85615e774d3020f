// Package quota holds the messages that describe the resource guarantees and limits of roles.
package quota
