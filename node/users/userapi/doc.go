// Package userapi connects the users to the daemon. It serves their endpoints and keeps each node's copy up to date. It
// is separate from package users, which the portable CLI imports.
package userapi
